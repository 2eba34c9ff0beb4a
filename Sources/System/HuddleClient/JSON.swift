import MeshWire

/// A JSON value (RFC 8259); objects keep the order in which their members were given.
///
/// For data without a fixed type, such as mpv properties and activity payloads, and for reports that
/// are only printed. A decoded object has its members sorted by key.
package enum JSON: Hashable, Sendable {
    case null
    case bool(Bool)
    case integer(Int64)
    case number(Double)
    case string(String)
    case array([JSON])
    case object([Member])

    /// One member of an object.
    package struct Member: Hashable, Sendable {
        package var key: String
        package var value: JSON

        package init(_ key: String, _ value: JSON) {
            self.key = key
            self.value = value
        }
    }

    /// The value of the member `key`, or `nil` for anything but an object that has it.
    package subscript(key: String) -> JSON? {
        guard case .object(let members) = self else { return nil }
        return members.first { $0.key == key }?.value
    }

    /// The text, if this is a string.
    package var text: String? {
        guard case .string(let text) = self else { return nil }
        return text
    }

    /// The whole number, if this is one.
    package var whole: Int64? {
        switch self {
        case .integer(let value): value
        case .number(let value): Int64(exactly: value)
        default: nil
        }
    }

    /// The number, whole or not.
    package var double: Double? {
        switch self {
        case .integer(let value): Double(value)
        case .number(let value): value
        default: nil
        }
    }

    /// The truth value, if this is one.
    package var flag: Bool? {
        guard case .bool(let value) = self else { return nil }
        return value
    }

    /// The elements, if this is an array.
    package var elements: [JSON]? {
        guard case .array(let elements) = self else { return nil }
        return elements
    }

    /// The members, if this is an object.
    package var members: [Member]? {
        guard case .object(let members) = self else { return nil }
        return members
    }

    /// An object of these members without those whose value is `nil`.
    package static func record(_ members: KeyValuePairs<String, JSON?>) -> JSON {
        .object(members.compactMap { key, value in value.map { Member(key, $0) } })
    }
}

extension JSON: ExpressibleByStringLiteral, ExpressibleByBooleanLiteral, ExpressibleByNilLiteral,
    ExpressibleByArrayLiteral, ExpressibleByDictionaryLiteral, ExpressibleByIntegerLiteral,
    ExpressibleByFloatLiteral, ExpressibleByStringInterpolation
{
    package init(stringLiteral value: String) { self = .string(value) }
    package init(booleanLiteral value: Bool) { self = .bool(value) }
    package init(nilLiteral: ()) { self = .null }
    package init(arrayLiteral elements: JSON...) { self = .array(elements) }
    package init(dictionaryLiteral elements: (String, JSON)...) {
        self = .object(elements.map { Member($0.0, $0.1) })
    }
    package init(integerLiteral value: Int64) { self = .integer(value) }
    package init(floatLiteral value: Double) { self = .number(value) }

    /// The whole number `value`, saturated at the ends of `Int64`.
    package static func count(_ value: some BinaryInteger) -> JSON {
        .integer(Int64(clamping: value))
    }

    /// Milliseconds with three decimals.
    package static func milliseconds(_ duration: Duration) -> JSON {
        .number((duration.milliseconds * 1000).rounded() / 1000)
    }
}

extension JSON: CustomStringConvertible {
    /// The value on one line, without spaces.
    package var description: String { String(decoding: encoded, as: UTF8.self) }

    /// The same as UTF-8.
    package var encoded: [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 256)
        write(into: &writer)
        return writer.bytes
    }

    private func write(into writer: inout ByteWriter) {
        switch self {
        case .null: writer.write("null".utf8)
        case .bool(let value): writer.write((value ? "true" : "false").utf8)
        case .integer(let value): writer.write(String(value).utf8)
        // JSON has no word for what is not finite.
        case .number(let value): writer.write((value.isFinite ? "\(value)" : "null").utf8)
        case .string(let value): JSON.quote(Array(value.utf8).raw, into: &writer)
        case .array(let elements):
            writer.write(UInt8(ascii: "["))
            for (index, element) in elements.enumerated() {
                if index > 0 { writer.write(UInt8(ascii: ",")) }
                element.write(into: &writer)
            }
            writer.write(UInt8(ascii: "]"))
        case .object(let members):
            writer.write(UInt8(ascii: "{"))
            for (index, member) in members.enumerated() {
                if index > 0 { writer.write(UInt8(ascii: ",")) }
                JSON.string(member.key).write(into: &writer)
                writer.write(UInt8(ascii: ":"))
                member.value.write(into: &writer)
            }
            writer.write(UInt8(ascii: "}"))
        }
    }
}
