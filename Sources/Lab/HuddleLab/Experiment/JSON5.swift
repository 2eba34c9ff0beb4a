/// A mistake in an experiment file, and where it is.
package struct FileError: Error, Sendable {
    package let line: Int
    package let column: Int
    package let message: String
}

/// A JSON5 value with its position in the file.
///
/// Foundation's decoder reports no positions and accepts duplicate keys, so it cannot serve here.
struct JSON5: Sendable {
    enum Content {
        case string(String)
        /// A number, `true`, `false` or `null`, as written.
        case word(String)
        case array([JSON5])
        case object([(key: JSON5, value: JSON5)])
    }

    let content: Content
    let line: Int
    let column: Int

    static func parse(_ text: String) throws(FileError) -> JSON5 {
        var parser: Parser = Parser(text)
        let value: JSON5 = try parser.value(depth: 0)
        guard try parser.peek() == nil else {
            throw parser.error("unexpected text; the file must be one JSON5 object")
        }
        return value
    }

    func error(_ message: String) -> FileError {
        FileError(line: line, column: column, message: message)
    }
}

private struct Parser {
    private static let depthLimit: Int = 32
    private static let escapes: [Character: String] = [
        "n": "\n", "t": "\t", "r": "\r", "b": "\u{8}", "f": "\u{c}", "v": "\u{b}", "0": "\0",
    ]

    private var rest: ArraySlice<Character>
    private var line: Int = 1
    private var column: Int = 1

    /// Splits by scalars, so that a combining mark cannot absorb a quotation mark.
    init(_ text: String) {
        let unix: String = text.split(separator: "\r\n", omittingEmptySubsequences: false).joined(
            separator: "\n"
        )
        rest = unix.unicodeScalars.map(Character.init)[...]
    }

    func error(_ message: String) -> FileError {
        FileError(line: line, column: column, message: message)
    }

    /// Returns the next character that is not white space or part of a comment.
    mutating func peek() throws(FileError) -> Character? {
        while let next = rest.first {
            if rest.starts(with: "//") {
                while rest.first?.isNewline == false { advance() }
            } else if rest.starts(with: "/*") {
                let unclosed: FileError = error("this comment is not closed with */")
                advance(2)
                while !rest.isEmpty, !rest.starts(with: "*/") { advance() }
                guard !rest.isEmpty else { throw unclosed }
                advance(2)
            } else if next.isWhitespace {
                advance()
            } else {
                break
            }
        }
        return rest.first
    }

    mutating func value(depth: Int) throws(FileError) -> JSON5 {
        guard let first = try peek() else { throw error("the file ends where a value is expected") }
        guard depth < Self.depthLimit else { throw error("values are nested too deeply") }
        let (line, column): (Int, Int) = (line, column)
        let content: JSON5.Content
        switch first {
        case "{": content = try object(depth: depth)
        case "[":
            var items: [JSON5] = []
            advance()
            while try hasItem(before: "]", isFirst: items.isEmpty) {
                items.append(try value(depth: depth + 1))
            }
            content = .array(items)
        case "\"", "'": content = .string(try string(until: first))
        default: content = .word(try word(first))
        }
        return JSON5(content: content, line: line, column: column)
    }

    private mutating func object(depth: Int) throws(FileError) -> JSON5.Content {
        var members: [(key: JSON5, value: JSON5)] = []
        advance()
        while try hasItem(before: "}", isFirst: members.isEmpty) {
            let key: JSON5 = try value(depth: depth + 1)
            guard try peek() == ":" else { throw error("expected ':' after the key") }
            advance()
            members.append((key, try value(depth: depth + 1)))
        }
        return .object(members)
    }

    /// Consumes a separator or the closing bracket, and returns whether an item follows.
    private mutating func hasItem(before close: Character, isFirst: Bool) throws(FileError) -> Bool
    {
        if !isFirst, try peek() != close {
            guard rest.first == "," else {
                throw error(
                    "expected ',' or '\(close)'; text with units or symbols needs quotation marks"
                )
            }
            advance()
        }
        guard try peek() == close else { return true }
        advance()
        return false
    }

    private mutating func word(_ first: Character) throws(FileError) -> String {
        let word: String = String(
            rest.prefix { $0.isLetter || $0.isNumber || "_$+-.%".contains($0) }
        )
        guard word.isEmpty else {
            advance(word.unicodeScalars.count)
            return word
        }
        if "“”„‘’".contains(first) {
            throw error("use straight quotation marks instead of \(first)")
        }
        throw error(first == "#" ? "comments start with //" : "unexpected '\(first)'")
    }

    private mutating func string(until quote: Character) throws(FileError) -> String {
        let unclosed: FileError = error("this string is not closed with \(quote)")
        var units: [UInt16] = []
        advance()
        while let next = rest.first, next != "\n" {
            advance()
            if next == quote { return String(decoding: units, as: UTF16.self) }
            guard next == "\\", let escaped = rest.first else {
                units += next.utf16
                continue
            }
            advance()
            if let digits = ["u": 4, "x": 2][escaped] {
                guard let unit = UInt16(String(rest.prefix(digits)), radix: 16) else {
                    throw error("\\\(escaped) needs \(digits) hexadecimal digits")
                }
                units.append(unit)
                advance(digits)
            } else if !escaped.isNewline {
                units += (Self.escapes[escaped] ?? String(escaped)).utf16
            }
        }
        throw unclosed
    }

    private mutating func advance(_ count: Int = 1) {
        for _ in 0..<count {
            (line, column) = rest.popFirst()?.isNewline == true ? (line + 1, 1) : (line, column + 1)
        }
    }
}
