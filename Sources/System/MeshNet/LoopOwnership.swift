import MeshWire

/// Tracks which thread may run a loop's handlers: its own, or one that has borrowed it while it sleeps.
struct LoopOwnership {
    private enum Phase {
        /// The loop's thread is in a turn, or has been told to start one.
        case running
        case sleeping
        case borrowed
        /// The loop's thread has woken up, and waits for the borrower.
        case reclaimed
    }

    /// Requests that follow each other more closely are left to the loop's thread, which batches them.
    static let spacing: Duration = .microseconds(15)

    private var phase: Phase = .running
    private var lastRequest: Instant = .distantPast

    var isSleeping: Bool { phase == .sleeping }

    /// Records that the loop's thread has, or is about to have, nothing to do.
    mutating func sleep() {
        assert(phase == .running)
        phase = .sleeping
    }

    /// Returns whether the loop's thread has to be signalled; a borrower does that when it ends.
    mutating func requestTurn() -> Bool {
        guard phase == .sleeping else { return false }
        phase = .running
        return true
    }

    /// Returns whether the loop's thread may start a turn, or else has to wait for the borrower.
    mutating func beginTurn() -> Bool {
        let isFree: Bool = phase == .running || phase == .sleeping
        phase = isFree ? .running : .reclaimed
        return isFree
    }

    /// Returns whether the caller has borrowed the loop.
    mutating func borrow(now: Instant) -> Bool {
        let previous: Instant = exchange(&lastRequest, with: now)
        guard phase == .sleeping, previous + Self.spacing <= now else { return false }
        phase = .borrowed
        return true
    }

    /// Ends a loan, and returns whether the loop's thread is still asleep.
    mutating func giveBack(now: Instant) -> Bool {
        assert(phase == .borrowed || phase == .reclaimed)
        lastRequest = now
        return exchange(&phase, with: .running) == .borrowed
    }
}
