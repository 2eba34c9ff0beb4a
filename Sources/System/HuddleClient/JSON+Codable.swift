import FoundationEssentials

/// A JSON value as a program's own type encodes itself that has these fields.
///
/// A whole number is an integer, any other one a `Double`; `null` is nil.
extension JSON: Codable {
    package init(from decoder: any Decoder) throws {
        let single = try decoder.singleValueContainer()
        if single.decodeNil() {
            self = .null
        } else if let text = try? single.decode(String.self) {
            self = .string(text)
        } else if let number = try? single.decode(Double.self) {
            let whole: Int64? = number == number.rounded() ? try? single.decode(Int64.self) : nil
            self = whole.map(JSON.integer) ?? .number(number)
        } else if let flag = try? single.decode(Bool.self) {
            self = .bool(flag)
        } else if (try? decoder.unkeyedContainer()) != nil {
            self = .array(try single.decode([JSON].self))
        } else {
            self = JSON(sorting: try single.decode([String: JSON].self))
        }
    }

    private init(sorting members: [String: JSON]) {
        self = .object(members.map { Member($0, $1) }.sorted { $0.key < $1.key })
    }

    package func encode(to encoder: any Encoder) throws {
        switch self {
        case .null: try single(encoder) { try $0.encodeNil() }
        case .bool(let value): try single(encoder) { try $0.encode(value) }
        case .integer(let value): try single(encoder) { try $0.encode(value) }
        case .number(let value): try single(encoder) { try $0.encode(value) }
        case .string(let value): try single(encoder) { try $0.encode(value) }
        case .array(let elements):
            var list = encoder.unkeyedContainer()
            for element in elements { try list.encode(element) }
        case .object(let members):
            var fields = encoder.container(keyedBy: Field.self)
            for member in members {
                try fields.encode(member.value, forKey: Field(stringValue: member.key))
            }
        }
    }

    private func single(
        _ encoder: any Encoder,
        _ body: (inout any SingleValueEncodingContainer) throws -> Void
    ) throws {
        var value = encoder.singleValueContainer()
        try body(&value)
    }

    /// The name of a field, whatever it is.
    private struct Field: CodingKey {
        var stringValue: String
        var intValue: Int? { nil }

        init(stringValue: String) {
            self.stringValue = stringValue
        }

        init?(intValue: Int) { nil }
    }
}

extension JSON {
    /// Returns a typed value as JSON text with sorted keys; one that JSON cannot represent becomes `nil`.
    package static func bytes(encoding value: some Encodable) -> [UInt8]? {
        let encoder: JSONEncoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        guard let text = try? Array(encoder.encode(value)) else { return nil }
        guard text.contains(where: { $0 == 0x7f || $0 == 0xc2 }) else { return text }
        // JSON allows DEL and the C1 controls in a string, but a terminal would obey them.
        return text.reduce(into: []) { escaped, byte in
            let isC1: Bool = escaped.last == 0xc2 && byte < 0xa0
            guard isC1 || byte == 0x7f else { return escaped.append(byte) }
            if isC1 { escaped.removeLast() }
            escaped += "\\u00\(String(byte, radix: 16))".utf8
        }
    }

    /// Converts a typed value; one that JSON cannot represent becomes `null`.
    package init(encoding value: some Encodable) {
        // The encoder refuses what is nested more deeply.
        self = (try? JSONParser.parse(Array(JSONEncoder().encode(value)), depthLimit: 513)) ?? .null
    }
}
