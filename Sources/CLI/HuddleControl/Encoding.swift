import FoundationEssentials
import Huddle

/// An optional field that is encoded as `null` instead of being omitted.
@propertyWrapper
package struct Nullable<Wrapped: Codable & Sendable>: Codable, Sendable {
    package var wrappedValue: Wrapped?

    package init(wrappedValue: Wrapped?) { self.wrappedValue = wrappedValue }
    package init(from decoder: any Decoder) throws { wrappedValue = try Wrapped?(from: decoder) }
    package func encode(to encoder: any Encoder) throws { try wrappedValue.encode(to: encoder) }
}

/// The lines that the server writes: the tag first, the body sorted by key, and `id` last.
enum Line {
    static func success(_ body: (any Encodable)?, id: JSON?) -> String {
        let text: String = line(JSON.Member("ok", true), body, id: id)
        guard body is PeerList else { return text }
        // JSONEncoder writes 0.0 as 0, which clients in some languages would read as an integer.
        return text.replacing(/(?:Milliseconds|Percent)":\d+(?=[,}])/) { "\($0.output).0" }
    }

    static func failure(_ failure: ControlFailure, id: JSON? = .none) -> String {
        line(JSON.Member("error", JSON(encoding: failure)), nil, id: id)
    }

    static func event(_ kind: EventKind, _ body: any Encodable) -> String {
        line(JSON.Member("event", .string(kind.rawValue)), body, id: .none)
    }

    private static func line(_ tag: JSON.Member, _ body: (any Encodable)?, id: JSON?) -> String {
        var members: [JSON.Member] = [tag]
        if let body, case .none = id, let fields = plainFields(of: body) {
            return JSON.object(members).description.dropLast() + "," + fields
        }
        if let body { members += JSON(encoding: body).members ?? [] }
        if let id { members.append(JSON.Member("id", id)) }
        return JSON.object(members).description
    }

    /// An object's text after the opening brace, unless it is empty or has characters to escape.
    private static func plainFields(of body: any Encodable) -> String? {
        let encoder: JSONEncoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(body), data.starts(with: "{\"".utf8),
            data.allSatisfy({ $0 < 0x7f && $0 != UInt8(ascii: "\\") })
        else { return nil }
        return String(decoding: data.dropFirst(), as: UTF8.self)
    }
}
