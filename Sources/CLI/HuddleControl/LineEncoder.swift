import Huddle
import HuddleClient
import MeshCrypto
import MeshWire

/// Writes a daemon's output for one connection: the tag first, the body sorted by key, and `id` last.
enum LineEncoder {
    /// Spares the most frequent response the cost of `JSONEncoder`.
    static func response(_ written: WrittenValue, to tag: RequestTag) -> OutputPiece {
        let members: JSON = .record([
            "ok": .bool(true), "key": .string(written.key),
            "revision": written.revision.map(JSON.string),
        ])
        var bytes: [UInt8] = members.encoded
        bytes.removeLast()
        return OutputPiece(bytes + end(id: tag.id))
    }

    static func response(_ receipt: PublishReceipt, to tag: RequestTag) -> OutputPiece {
        OutputPiece(
            Array(#"{"ok":true,"recipients":"#.utf8) + receipt.recipientsJSON.encoded
                + end(id: tag.id)
        )
    }

    static func response(_ body: ClientOutput.Body?, to tag: RequestTag) -> OutputPiece {
        piece(for: body, retaining: tag.id) {
            Array(#"{"ok":true"#.utf8) + members(of: body) + end(id: tag.id)
        }
    }

    /// Returns one line in many pieces, so that its text is never in memory as a whole.
    static func listing(_ values: StoredValues, to tag: RequestTag) -> [OutputPiece] {
        let state: String = values.isOutdated ? #""isOutdated":true,"# : ""
        return [OutputPiece(Array(#"{"ok":true,\#(state)"values":["#.utf8))]
            + elements(of: values.listing)
            + [OutputPiece("]".utf8 + end(id: tag.id))]
    }

    /// Returns the response to `values.export`, in pieces like a listing.
    static func export(_ export: ExportedValues, to tag: RequestTag) -> [OutputPiece] {
        var pieces: [OutputPiece] = [OutputPiece(Array(#"{"ok":true,"sessions":["#.utf8))]
        for (index, session) in export.sessions.enumerated() {
            let id: String = hexadecimal(session.id.bytes)
            let head: String = #"{"id":"\#(id)","name":\#(JSON.string(session.name)),"values":["#
            pieces.append(OutputPiece(Array(((index == 0 ? "" : ",") + head).utf8)))
            // A full room is as large as the limit of unread output, and must not exceed that by itself.
            pieces += elements(of: session.listing).map {
                OutputPiece(byteCount: $0.byteCount / 2, encode: $0.encode)
            }
            pieces.append(OutputPiece(Array("]}".utf8)))
        }
        return pieces + [OutputPiece("]".utf8 + end(id: tag.id))]
    }

    /// Returns the values with commas between them.
    private static func elements(of listing: ValueListing) -> [OutputPiece] {
        listing.parts.enumerated().map { index, part in
            OutputPiece(byteCount: part.byteCount) {
                ValueEncoder.elements(of: part, isFirst: index == 0)
            }
        }
    }

    static func failure(_ failure: ControlFailure, id: JSON? = .none) -> OutputPiece {
        OutputPiece(Array(#"{"error":"#.utf8) + (JSON.bytes(encoding: failure) ?? []) + end(id: id))
    }

    static func event(_ kind: EventKind, _ body: ClientOutput.Body) -> OutputPiece {
        piece(for: body) {
            Array(#"{"event":"\#(kind.rawValue)""#.utf8) + members(of: body) + end()
        }
    }

    static func posted(count: Int, pending: [Int], queued: Int) -> OutputPiece {
        let event: JSON = .record([
            "event": .string(EventKind.posted.rawValue), "count": .count(count),
            "pending": .array(pending.map { .count($0) }),
            "queued": .count(queued),
        ])
        return OutputPiece(event.encoded + "\n".utf8)
    }

    private static func piece(
        for body: ClientOutput.Body?,
        retaining id: JSON? = .none,
        encode: @escaping @Sendable () -> [UInt8]
    ) -> OutputPiece {
        guard let body, let large = body as? any LargeBody else { return OutputPiece(encode()) }
        return OutputPiece(
            byteCount: large.byteCount + (id?.description.utf8.count ?? 0) + 64,
            encode: encode
        )
    }

    /// Returns the members of an object or array, each after a comma.
    private static func members(of body: ClientOutput.Body?) -> [UInt8] {
        if let value = body as? StoredValue { return ValueEncoder.members(of: value) }
        guard let body, var bytes = JSON.bytes(encoding: body), bytes.count > 2 else { return [] }
        bytes[0] = UInt8(ascii: ",")
        bytes.removeLast()
        guard body is PeerList else { return bytes }
        // A whole number has lost its fraction, and clients in some languages would read an integer.
        let text: String = String(decoding: bytes, as: UTF8.self)
        return Array(
            text.replacing(/(?:Milliseconds|Percent)":\d+(?=[,}])/) { "\($0.output).0" }.utf8
        )
    }

    static func end(id: JSON? = .none) -> [UInt8] {
        Array(((id.map { #","id":"# + $0.description } ?? "") + "}\n").utf8)
    }
}
