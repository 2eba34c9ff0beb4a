import MeshSession

/// The values under a prefix in one state of a session, in parts that any thread can decode.
package struct ValueListing: Sendable {
    package struct Part: Sendable {
        fileprivate let slice: ValueTable.Slice

        /// The memory that it keeps alive.
        package var byteCount: Int { slice.byteCount }

        package var values: [(key: String, value: Value)] {
            slice.entries.compactMap { entry in Value(entry.value).map { (entry.key, $0) } }
        }

        /// Visits the same values without copying them.
        package func forEachValue(
            _ body: (_ key: RawSpan, _ bytes: RawSpan, Revision, _ isEphemeral: Bool) -> Void
        ) {
            slice.forEachValue { body($0, $1, Revision($2, ordinal: $3), $4) }
        }
    }

    /// In the order of the keys; the first one is not empty.
    package let parts: [Part]

    /// Creates a listing without values.
    package init() { parts = [] }

    init(_ table: ValueTable?, prefix: String, limit: Int = .max) {
        let slices: [ValueTable.Slice] = table?.slices(withPrefix: prefix, limit: limit) ?? []
        parts = Array(slices.map(Part.init).drop { $0.values.isEmpty })
    }
}
