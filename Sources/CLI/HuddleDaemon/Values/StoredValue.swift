package import Huddle
import HuddleClient

/// A body that may be too large to encode on the node's thread.
package protocol LargeBody: Encodable, Sendable {
    /// Roughly the memory that it takes.
    var byteCount: Int { get }
}

/// A value that shares its bytes with the room's state, and becomes a ``ValueInfo`` only when it is encoded.
package struct StoredValue: LargeBody {
    package let key: String
    /// `nil` after a deletion.
    package let value: Value?

    package var byteCount: Int { key.utf8.count + (value?.bytes.count ?? 0) + 128 }

    package func encode(to encoder: any Encoder) throws {
        try ValueInfo(key, value).encode(to: encoder)
    }
}

extension StoredValue {
    /// Creates the response to a read.
    init(found value: Value?, for key: String) throws(ControlFailure) {
        guard let value else { throw .noValue(key) }
        self.init(key: key, value: value)
    }
}

/// The values of one state of the room; clients decode it as a ``ValueList``.
package struct StoredValues: Encodable, Sendable {
    private enum CodingKeys: CodingKey { case values, isOutdated }

    package let listing: ValueListing
    /// Whether they begin a watch on a member that is cut off.
    package var isOutdated: Bool = false

    static func values(in part: ValueListing.Part) -> [StoredValue] {
        part.values.map { StoredValue(key: $0.key, value: $0.value) }
    }

    package func encode(to encoder: any Encoder) throws {
        var container: KeyedEncodingContainer<CodingKeys> = encoder.container(
            keyedBy: CodingKeys.self
        )
        try container.encode(listing.parts.flatMap(Self.values(in:)), forKey: .values)
        if isOutdated { try container.encode(true, forKey: .isOutdated) }
    }
}
