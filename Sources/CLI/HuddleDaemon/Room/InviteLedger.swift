/// The invitations whose end has not been announced yet.
///
/// A node reports invitations that are used up or expire, but not those that it closes.
struct InviteLedger {
    private var usesLeft: [Int: Int] = [:]
    /// The slots that were not open at the last check.
    private var missing: Set<Int> = []

    mutating func noteOpened(_ slot: Int, uses: Int) {
        usesLeft[slot] = uses
        missing.remove(slot)
    }

    mutating func noteUsed(_ slot: Int) {
        usesLeft[slot] = usesLeft[slot].flatMap { $0 > 1 ? $0 - 1 : nil }
    }

    mutating func noteEnded(_ slot: Int) { usesLeft[slot] = nil }

    /// Removes and returns all slots.
    mutating func removeAll() -> [Int] { exchange(&usesLeft, with: [:]).keys.sorted() }

    /// Removes and returns the slots that are missing for the second time.
    ///
    /// At the first time, the report of a use may still be on its way.
    mutating func removeClosed(open: [Int]) -> [Int] {
        let absent: Set<Int> = Set(usesLeft.keys).subtracting(open)
        let closed: Set<Int> = absent.intersection(missing)
        missing = absent.subtracting(closed)
        for slot in closed { usesLeft[slot] = nil }
        return closed.sorted()
    }
}
