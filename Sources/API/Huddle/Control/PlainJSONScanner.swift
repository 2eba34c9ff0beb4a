/// Reads the JSON objects that most requests are, which `JSONDecoder` is slow to read without their type.
///
/// It knows printable ASCII without escapes, whole numbers, truth values, and arrays of these. For
/// anything else, valid or not, it returns `nil` and leaves the verdict to the decoder.
struct PlainJSONScanner {
    private var rest: ArraySlice<UInt8>

    static func object(in bytes: [UInt8]) -> JSON? {
        var scanner: PlainJSONScanner = PlainJSONScanner(rest: bytes[...])
        var members: [JSON.Member] = []
        guard scanner.skip("{") else { return nil }
        repeat {
            guard members.count < 16, let key = scanner.string(), scanner.skip(":"),
                let value = scanner.value(),
                !members.contains(where: { $0.key == key })
            else { return nil }
            members.append(JSON.Member(key, value))
        } while scanner.skip(",")
        return scanner.skip("}") && scanner.rest.isEmpty
            ? .object(members.sorted { $0.key < $1.key }) : nil
    }

    private mutating func value() -> JSON? {
        guard skip("[") else { return scalar() }
        var elements: [JSON] = []
        repeat {
            guard let element = scalar() else { return nil }
            elements.append(element)
        } while skip(",")
        return skip("]") ? .array(elements) : nil
    }

    private mutating func scalar() -> JSON? {
        skipSpaces()
        if rest.first == UInt8(ascii: "\"") { return string().map(JSON.string) }
        let word: String = take { (0x30...0x39).contains($0) || (0x61...0x7a).contains($0) }
        if let flag = Bool(word) { return .bool(flag) }
        return word == "0" || !word.hasPrefix("0") ? Int64(word).map(JSON.integer) : nil
    }

    private mutating func string() -> String? {
        guard skip("\"") else { return nil }
        let text: String = take {
            (0x20..<0x7f).contains($0) && $0 != UInt8(ascii: "\"") && $0 != UInt8(ascii: "\\")
        }
        return rest.popFirst() == UInt8(ascii: "\"") ? text : nil
    }

    private mutating func take(while predicate: (UInt8) -> Bool) -> String {
        let run: ArraySlice<UInt8> = rest.prefix(while: predicate)
        rest = rest[run.endIndex...]
        return String(decoding: run, as: UTF8.self)
    }

    private mutating func skip(_ symbol: Unicode.Scalar) -> Bool {
        skipSpaces()
        guard rest.first == UInt8(ascii: symbol) else { return false }
        rest.removeFirst()
        return true
    }

    private mutating func skipSpaces() { while rest.first == 0x20 { rest.removeFirst() } }
}
