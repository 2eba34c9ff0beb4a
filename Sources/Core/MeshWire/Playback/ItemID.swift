/// What is watched or heard, by a name that all participants know: 1 to 1,024 opaque bytes.
///
/// Compared as bytes, so two spellings of one text are two items.
public struct ItemID: Hashable, Sendable {
    /// The most bytes of a name.
    public static let byteLimit = 1024

    /// The name.
    public let bytes: [UInt8]

    /// The item with this name; `nil` if it has no byte or more than ``byteLimit``.
    public init?(_ bytes: [UInt8]) {
        guard !bytes.isEmpty, bytes.count <= Self.byteLimit else { return nil }
        self.bytes = bytes
    }

    /// The item whose name is the UTF-8 of a text; `nil` under the same condition.
    public init?(_ text: String) {
        self.init(Array(text.utf8))
    }
}

extension ItemID: CustomStringConvertible {
    /// The name as a text, with what is no UTF-8 replaced.
    public var description: String { String(decoding: bytes, as: UTF8.self) }
}
