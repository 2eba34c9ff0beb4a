import MeshSession

/// The values under a prefix in one state of a session, in parts that any thread can decode.
package struct ValueListing: Sendable {
    package struct Part: Sendable {
        fileprivate var slices: [ValueTable.Slice] = []
        /// The memory that it keeps alive.
        package fileprivate(set) var byteCount: Int = 0

        package var values: [(key: String, value: Value)] {
            slices.flatMap(\.entries).compactMap { entry in
                Value(entry.value).map { (entry.key, $0) }
            }
        }

        /// Visits the same values without copying them.
        package func forEachValue(
            _ body: (_ key: RawSpan, _ bytes: RawSpan, Revision, _ isEphemeral: Bool) -> Void
        ) {
            for slice in slices {
                slice.forEachValue { body($0, $1, Revision($2, ordinal: $3), $4) }
            }
        }
    }

    /// The size at which a part ends; a single page is too little work to hand to a thread.
    private static let partBytes: Int = 256 << 10

    /// In the order of the keys; the first one is not empty.
    package let parts: [Part]

    /// Creates a listing without values.
    package init() { parts = [] }

    init(_ table: ValueTable?, prefix: String, limit: Int = .max) {
        let slices: [ValueTable.Slice] = table?.slices(withPrefix: prefix, limit: limit) ?? []
        var parts: [Part] = []
        for slice in slices.drop(while: { Part(slices: [$0]).values.isEmpty }) {
            if parts.last?.byteCount ?? .max >= Self.partBytes { parts.append(Part()) }
            parts[parts.count - 1].slices.append(slice)
            parts[parts.count - 1].byteCount += slice.byteCount
        }
        self.parts = parts
    }
}
