/// The undelivered messages of a channel by sequence number; a lone one is found without hashing.
struct SlotTable: Sendable {
    private var firstSequence: UInt64?
    private var first: IncomingSlot = .done
    private var others: [UInt64: IncomingSlot] = [:]

    var count: Int { others.count + (firstSequence == nil ? 0 : 1) }
    var isEmpty: Bool { count == 0 }

    subscript(sequence: UInt64) -> IncomingSlot? {
        get { sequence == firstSequence ? first : others[sequence] }
        set {
            guard sequence == firstSequence else { return others[sequence] = newValue }
            (firstSequence, first) = (newValue == nil ? nil : sequence, newValue ?? .done)
        }
    }

    /// Adds a fragment to its message of `total` bytes.
    mutating func add(
        _ bytes: RawSpan,
        at offset: Int,
        of total: Int,
        to sequence: UInt64
    ) -> IncomingSlot.News {
        var empty: IncomingSlot { IncomingSlot(message: Reassembly(total: total)) }
        if isEmpty { (firstSequence, first) = (sequence, empty) }
        if sequence == firstSequence { return first.take(bytes, at: offset, of: total) }
        return others[sequence, default: empty].take(bytes, at: offset, of: total)
    }
}
