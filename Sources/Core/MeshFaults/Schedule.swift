public import MeshWire

/// A virtual clock and the actions planned on it, in time order.
@usableFromInline
package struct Schedule<Action> {
    /// The current time, which never decreases.
    package private(set) var now: Instant

    @usableFromInline var actions: [Action?] = []
    private var freeSlots: [Int] = []
    private var heap: Heap<ScheduleKey> = Heap()
    private var ties: SeededGenerator?
    private var ordinal: UInt64 = 0

    /// Simultaneous actions are shuffled by `ties`.
    ///
    /// Without it, they keep their insertion order.
    package init(start: Instant = .zero, ties: SeededGenerator? = nil) {
        now = start
        self.ties = ties
    }

    /// The time of the earliest action.
    package var next: Instant? { heap.first?.time }

    @inlinable
    package mutating func plan(_ action: Action, at time: Instant) {
        let slot: Int = insertSlot(at: time)
        if slot < actions.count { actions[slot] = action } else { actions.append(action) }
    }

    /// Advances to the earliest action and removes it, or advances to `limit` if that comes first.
    @inlinable
    package mutating func pop(until limit: Instant) -> (time: Instant, action: Action)? {
        guard let (time, slot) = popSlot(until: limit) else { return nil }
        return actions[slot].take().map { (time, $0) }
    }

    /// Advances to `limit`, or to the earliest action if that comes first.
    package mutating func advance(to limit: Instant) {
        now = max(now, min(next ?? limit, limit))
    }

    package mutating func removeAll() {
        self = Schedule(start: now, ties: ties)
    }

    @usableFromInline
    mutating func insertSlot(at time: Instant) -> Int {
        let slot: Int = freeSlots.popLast() ?? heap.count
        ordinal += 1
        heap.insert(ScheduleKey(time: time, tie: ties?.next() ?? 0, ordinal: ordinal, slot: slot))
        return slot
    }

    @usableFromInline
    mutating func popSlot(until limit: Instant) -> (Instant, Int)? {
        advance(to: limit)
        guard let next, next <= limit, let key = heap.popFirst() else { return nil }
        freeSlots.append(key.slot)
        return (key.time, key.slot)
    }
}

extension Schedule: Sendable where Action: Sendable {}

/// Refers to its action by index, so that the heap moves only plain memory.
private struct ScheduleKey: Comparable {
    let time: Instant
    let tie: UInt64
    let ordinal: UInt64
    let slot: Int

    static func < (left: ScheduleKey, right: ScheduleKey) -> Bool {
        (left.time, left.tie, left.ordinal) < (right.time, right.tie, right.ordinal)
    }
}
