/// The number and the cost of some values.
package struct ValueTotals: AdditiveArithmetic, Hashable, Sendable {
    package static let zero: ValueTotals = ValueTotals()

    package var count: Int = 0
    package var byteCount: Int = 0
    /// The share of the ephemeral ones.
    package internal(set) var ephemeralCount: Int = 0
    var ephemeralBytes: Int = 0

    package static func + (left: ValueTotals, right: ValueTotals) -> ValueTotals {
        left.combined(with: right, sign: 1)
    }

    package static func - (left: ValueTotals, right: ValueTotals) -> ValueTotals {
        left.combined(with: right, sign: -1)
    }

    private func combined(with other: ValueTotals, sign: Int) -> ValueTotals {
        ValueTotals(
            count: count + sign * other.count,
            byteCount: byteCount + sign * other.byteCount,
            ephemeralCount: ephemeralCount + sign * other.ephemeralCount,
            ephemeralBytes: ephemeralBytes + sign * other.ephemeralBytes
        )
    }
}

extension ValueTotals {
    /// The totals of one value.
    init(cost: Int, isEphemeral: Bool) {
        self.init(
            count: 1,
            byteCount: cost,
            ephemeralCount: isEphemeral ? 1 : 0,
            ephemeralBytes: isEphemeral ? cost : 0
        )
    }

    /// The totals of a key and its value, if it has one.
    init(_ key: String, _ value: StoredValue?) {
        self =
            value.map { .init(cost: ValueTable.cost(key, $0.content), isEphemeral: $0.isEphemeral) }
            ?? .zero
    }
}
