/// What is wrong with the bytes of a message, and where.
///
/// Trivial, so that throwing one allocates nothing.
struct Flaw: Error {
    /// What is wrong.
    enum Kind: String {
        case truncated = "the message is truncated"
        case trailing = "trailing bytes after the message"
        case indefinite = "an indefinite length or a reserved initial byte"
        case notShortest = "a number that is not in its shortest form"
        case simple = "an unsupported simple value or float"
        case tag = "an unknown tag, or a tag on the wrong type of item"
        case count = "a count that exceeds the remaining bytes"
        case depth = "containers nested more than 256 levels deep"
        case key = "a key that is not a string"
        case text = "a string that is not valid UTF-8"
        case doubledKey = "a duplicate key in a map"
    }

    var kind: Kind
    var offset: Int

    init(_ kind: Kind, at offset: Int) {
        self.kind = kind
        self.offset = offset
    }

    func error(at path: [MessageKey]) -> DecodingError {
        .dataCorrupted(
            .init(codingPath: path, debugDescription: "\(kind.rawValue), at byte \(offset)")
        )
    }
}
