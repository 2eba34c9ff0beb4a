import MeshWire

/// The reason why a text was rejected as JSON.
package enum JSONError: Error, Hashable, Sendable {
    case syntax
    case tooDeep(at: Int)
    case repeatedKey
    case tooManyElements
}

extension JSON {
    /// The deepest nesting that the parser accepts.
    package static let depthMaximum: Int = 16

    /// Parses one value from untrusted UTF-8; of a repeated key, the first value counts.
    package init(
        parsing bytes: [UInt8],
        uniqueKeys: Bool = false,
        arrayLimit: Int = .max
    ) throws(JSONError) {
        self = try JSONParser.parse(
            bytes,
            depthLimit: Self.depthMaximum,
            uniqueKeys: uniqueKeys,
            arrayLimit: arrayLimit
        )
    }
}

/// Reads RFC 8259 strictly, and sorts the members of objects by key.
///
/// `JSONDecoder` finds the type of an untyped value by failing on the others, which costs more than
/// the rest of a request. It also accepts trailing commas and UTF-16, and hides repeated keys.
struct JSONParser {
    private let bytes: [UInt8]
    private let depthLimit: Int
    private let arrayLimit: Int
    private var offset: Int = 0
    private var hasRepeatedKey: Bool = false

    static func parse(
        _ bytes: [UInt8],
        depthLimit: Int,
        uniqueKeys: Bool = false,
        arrayLimit: Int = .max
    ) throws(JSONError) -> JSON {
        var parser: JSONParser = JSONParser(
            bytes: bytes,
            depthLimit: depthLimit,
            arrayLimit: arrayLimit
        )
        let value: JSON = try parser.value(depth: 0)
        parser.skipSpaces()
        guard parser.offset == bytes.count else { throw .syntax }
        guard !uniqueKeys || !parser.hasRepeatedKey else { throw .repeatedKey }
        return value
    }

    private mutating func value(depth: Int) throws(JSONError) -> JSON {
        skipSpaces()
        guard depth < depthLimit else { throw .tooDeep(at: offset) }
        if skip("{") { return try object(depth: depth + 1) }
        if skip("[") { return try array(depth: depth + 1) }
        if skip("\"") { return .string(try string()) }
        if skip(word: "true") { return .bool(true) }
        if skip(word: "false") { return .bool(false) }
        return skip(word: "null") ? .null : try number()
    }

    private mutating func object(depth: Int) throws(JSONError) -> JSON {
        var members: [JSON.Member] = []
        members.reserveCapacity(3)
        while try hasNext(before: "}", isFirst: members.isEmpty) {
            try expect("\"")
            let key: String = try string()
            try expect(":")
            members.append(JSON.Member(key, try value(depth: depth)))
        }
        if zip(members, members.dropFirst()).allSatisfy({ $0.key < $1.key }) {
            return .object(members)
        }
        // The sort is stable, so the first of equal keys stays.
        members.sort { $0.key < $1.key }
        guard zip(members, members.dropFirst()).contains(where: { $0.key == $1.key }) else {
            return .object(members)
        }
        hasRepeatedKey = true
        var unique: [JSON.Member] = []
        for member in members where member.key != unique.last?.key { unique.append(member) }
        return .object(unique)
    }

    private mutating func array(depth: Int) throws(JSONError) -> JSON {
        var elements: [JSON] = []
        while try hasNext(before: "]", isFirst: elements.isEmpty) {
            guard elements.count < arrayLimit else { throw .tooManyElements }
            elements.append(try value(depth: depth))
        }
        return .array(elements)
    }

    private mutating func hasNext(
        before end: Unicode.Scalar,
        isFirst: Bool
    ) throws(JSONError) -> Bool {
        skipSpaces()
        if skip(end) { return false }
        if !isFirst { try expect(",") }
        return true
    }

    /// A number without a fraction becomes an integer, if it fits one.
    private mutating func number() throws(JSONError) -> JSON {
        let start: Int = offset
        _ = skip("-")
        if !skip("0") { try digits() }
        if skip(".") { try digits() }
        if skip("e") || skip("E") {
            _ = skip("+") || skip("-")
            try digits()
        }
        let text: String = String(decoding: bytes[start..<offset], as: UTF8.self)
        if let whole = Int64(text) { return .integer(whole) }
        guard let value = Double(text), value.isFinite else { throw .syntax }
        return Int64(exactly: value).map(JSON.integer) ?? .number(value)
    }

    private mutating func digits() throws(JSONError) {
        if take(while: { (0x30...0x39).contains($0) }).isEmpty { throw .syntax }
    }

    /// Reads the rest of a string after its opening quotation mark.
    private mutating func string() throws(JSONError) -> String {
        var text: String = ""
        while true {
            let start: Int = offset
            offset = JSON.plainEnd(of: bytes.raw, from: offset)
            while next ?? 0 >= 0x7f { offset = JSON.plainEnd(of: bytes.raw, from: offset + 1) }
            guard let valid = String(validUTF8: bytes[start..<offset]) else { throw .syntax }
            if text.isEmpty { text = valid } else { text += valid }
            if skip("\"") { return text }
            guard skip("\\") else { throw .syntax }
            text.unicodeScalars.append(try escape())
        }
    }

    private mutating func escape() throws(JSONError) -> Unicode.Scalar {
        switch popByte().map(Unicode.Scalar.init) {
        case let same? where same == "\"" || same == "\\" || same == "/": return same
        case "b": return "\u{8}"
        case "f": return "\u{c}"
        case "n": return "\n"
        case "r": return "\r"
        case "t": return "\t"
        case "u":
            var code: UInt32 = try codeUnit()
            if (0xd800..<0xdc00).contains(code), skip(word: "\\u") {
                let low: UInt32 = try codeUnit()
                guard (0xdc00..<0xe000).contains(low) else { throw .syntax }
                code = 0x10000 + (code - 0xd800) << 10 + (low - 0xdc00)
            }
            guard let scalar = Unicode.Scalar(code) else { throw .syntax }
            return scalar
        default: throw .syntax
        }
    }

    private mutating func codeUnit() throws(JSONError) -> UInt32 {
        var code: UInt32 = 0
        for _ in 0..<4 {
            guard let byte = popByte(),
                let digit = Character(Unicode.Scalar(byte)).hexDigitValue
            else { throw .syntax }
            code = code << 4 | UInt32(digit)
        }
        return code
    }

    private var next: UInt8? { offset < bytes.count ? bytes[offset] : nil }

    private mutating func popByte() -> UInt8? {
        defer { offset = min(offset + 1, bytes.count) }
        return next
    }

    private mutating func take(while predicate: (UInt8) -> Bool) -> ArraySlice<UInt8> {
        let start: Int = offset
        offset = bytes[start...].firstIndex { !predicate($0) } ?? bytes.count
        return bytes[start..<offset]
    }

    private mutating func expect(_ symbol: Unicode.Scalar) throws(JSONError) {
        skipSpaces()
        guard skip(symbol) else { throw .syntax }
    }

    private mutating func skip(_ symbol: Unicode.Scalar) -> Bool {
        guard next == UInt8(ascii: symbol) else { return false }
        offset += 1
        return true
    }

    private mutating func skip(word: String) -> Bool {
        guard bytes[offset...].starts(with: word.utf8) else { return false }
        offset += word.utf8.count
        return true
    }

    private mutating func skipSpaces() {
        while let byte = next, byte == 0x20 || byte == 0x09 || byte == 0x0a || byte == 0x0d {
            offset += 1
        }
    }
}
