import FoundationEssentials
import MessageCoding

/// How a ``MessageChannel`` turns values into bytes.
public struct ChannelEncoding: Hashable, Sendable {
    /// A compact subset of CBOR.
    public static let binary: ChannelEncoding = ChannelEncoding(isJSON: false)
    /// JSON, for programs in other languages.
    ///
    /// A `Date` is the seconds since 1970, and `Data` is Base64.
    public static let json: ChannelEncoding = ChannelEncoding(isJSON: true)

    private let isJSON: Bool

    func encode(_ value: some Encodable) throws(CodingProblem) -> [UInt8] {
        guard isJSON else { return try MessageEncoder().encoded(value) }
        let encoder = JSONEncoder()
        encoder.dateEncodingStrategy = .secondsSince1970
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        do { return Array(try encoder.encode(value)) } catch { throw CodingProblem(error) }
    }

    func decode<Value: Decodable>(_ type: Value.Type, from bytes: [UInt8]) throws -> Value {
        guard isJSON else { return try MessageDecoder().decode(type, from: bytes) }
        let decoder = JSONDecoder()
        decoder.dateDecodingStrategy = .secondsSince1970
        return try decoder.decode(type, from: Data(bytes))
    }
}
