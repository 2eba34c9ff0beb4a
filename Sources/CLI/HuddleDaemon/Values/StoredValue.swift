package import Huddle
package import HuddleClient

/// A body that may be too large to encode on the node's thread.
package protocol LargeBody: Encodable, Sendable {
    /// Roughly the memory that it takes.
    var byteCount: Int { get }
}

/// A value that shares its bytes with the room's state, and becomes a ``ValueInfo`` only when it is encoded.
package struct StoredValue: LargeBody {
    let key: String
    /// `nil` after a deletion.
    let value: Value?

    package var byteCount: Int { key.utf8.count + (value?.bytes.count ?? 0) + 128 }

    /// The same as its encoding, at a fraction of the cost.
    package var json: JSON {
        let info: ValueInfo = ValueInfo(key, value)
        return .record([
            "encoding": info.encoding.map(JSON.string),
            "isEphemeral": info.isEphemeral.map(JSON.bool),
            "key": .string(info.key), "revision": info.revision.map(JSON.string),
            "value": info.value.map(JSON.string) ?? JSON.null,
        ])
    }

    package func encode(to encoder: any Encoder) throws {
        try ValueInfo(key, value).encode(to: encoder)
    }
}

/// The values of one state of the room; clients decode it as a ``ValueList``.
package struct StoredValues: Encodable, Sendable {
    private enum CodingKeys: CodingKey { case values, isOutdated }

    package let listing: ValueListing
    /// Whether they begin a watch on a member that is cut off.
    package var isOutdated: Bool = false

    package static func values(in part: ValueListing.Part) -> [StoredValue] {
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
