import Huddle
import HuddleClient
import MeshWire

/// Writes values as the JSON of a `ValueInfo`, straight from their bytes.
struct ValueEncoder {
    private var writer: ByteWriter
    /// The values of an import share their revision.
    private var lastRevision: (revision: Revision, text: [UInt8])?

    /// Returns the members of a value's object, each after a comma.
    static func members(of stored: StoredValue) -> [UInt8] {
        var encoder: ValueEncoder = ValueEncoder(writer: ByteWriter(capacity: stored.byteCount))
        encoder.write(",")
        let key: [UInt8] = Array(stored.key.utf8)
        if let value = stored.value {
            let bytes: [UInt8] = value.bytes
            encoder.writeMembers(key.raw, bytes.raw, value.revision, value.isEphemeral)
        } else {
            encoder.write(key: key.raw)
            encoder.write(#","value":null"#)
        }
        return encoder.writer.bytes
    }

    /// Returns the objects of some values, each after a comma unless it begins its list.
    static func elements(of part: ValueListing.Part, isFirst: Bool) -> [UInt8] {
        var encoder: ValueEncoder = ValueEncoder(
            writer: ByteWriter(capacity: part.byteCount * 3 / 2)
        )
        part.forEachValue { key, bytes, revision, isEphemeral in
            encoder.write(isFirst && encoder.writer.count == 0 ? "{" : ",{")
            encoder.writeMembers(key, bytes, revision, isEphemeral)
            encoder.write("}")
        }
        return encoder.writer.bytes
    }

    private mutating func writeMembers(
        _ key: RawSpan,
        _ bytes: RawSpan,
        _ revision: Revision,
        _ isEphemeral: Bool
    ) {
        let plainCount: Int = JSON.plainEnd(of: bytes, from: 0)
        let hex: String? =
            plainCount == bytes.byteCount ? nil : ValueInfo.hex(unlessText: bytes.copied)
        if hex != nil { write(#""encoding":"hex","#) }
        if isEphemeral { write(#""isEphemeral":true,"#) }
        write(key: key)
        if lastRevision?.revision != revision {
            lastRevision = (revision, Array(revision.description.utf8))
        }
        write(#","revision":""#)
        writer.write(lastRevision?.text ?? [])
        write(#"","value":"#)
        guard let hex else { return JSON.quote(bytes, plainCount: plainCount, into: &writer) }
        JSON.quote(Array(hex.utf8).raw, into: &writer)
    }

    private mutating func write(key: RawSpan) {
        write(#""key":"#)
        JSON.quote(key, into: &writer)
    }

    private mutating func write(_ text: String) { writer.write(text.utf8) }
}
