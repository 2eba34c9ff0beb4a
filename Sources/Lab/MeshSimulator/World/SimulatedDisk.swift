import MeshConsensus
import MeshWire

/// A node's disk: it takes time to sync, can be full or hang, and loses what is not synced when the node dies.
package final class SimulatedDisk {
    private struct Pending {
        let write: StorageWrite
        let head: UInt64
        let isReplicated: Bool
        let due: Instant
    }

    static let invariant: String = "a disk holds a whole state"

    private static let usualLatency: Duration = .milliseconds(2)
    private static let historyLimit: Int = 100

    /// The time that a write takes.
    var latency: Duration = usualLatency
    var isFull: Bool = false
    /// The synced writes that are undone before the node next starts, as by damage or a restored backup.
    var rollback: Int = 0
    private(set) var contents: StoredState = StoredState()

    /// The highest index of a log that has reached the disk.
    private(set) var highestIndex: UInt64 = 0

    private var pending: [Pending] = []
    /// The earlier contents that a rollback can reach, oldest first.
    ///
    /// It ends at a view of fewer than three voters, where one disk can decide alone and nothing could restore it.
    private var history: [StoredState] = []
    private var isReplicated: Bool = false

    var deadline: Instant? { pending.first?.due }

    func repair() { (latency, isFull, rollback) = (Self.usualLatency, false, 0) }

    func erase() {
        contents = StoredState()
        pending = []
        history = []
        isReplicated = false
    }

    /// Starts a write; `isReplicated` means that the view has at least three voters.
    func begin(_ write: StorageWrite, head: UInt64, isReplicated: Bool, now: Instant) {
        let due: Instant = max(now, pending.last?.due ?? now) + latency
        pending.append(Pending(write: write, head: head, isReplicated: isReplicated, due: due))
    }

    /// Finishes the oldest write if it is due.
    func finish(now: Instant) -> (id: UInt64, outcome: StorageWrite.Outcome)? {
        guard let first = pending.first, first.due <= now else { return nil }
        apply(pending.removeFirst())
        // A real disk does not always tell why a write has failed.
        let failure: StorageWrite.Outcome = first.write.id % 3 == 0 ? .failed : .rolledBack
        return (first.write.id, isFull ? failure : .stored)
    }

    /// Ends the writes in flight; the oldest reaches the disk in one case of four.
    func losePower() {
        if let first = pending.first, first.write.id % 4 == 0 { apply(first) }
        pending = []
        let count: Int = min(exchange(&rollback, with: 0), history.count)
        guard count > 0 else { return }
        contents = history[history.count - count]
        contents.mayBeStale = true
        history.removeLast(count)
    }

    private func apply(_ next: Pending) {
        guard !isFull else { return }
        let wasReplicated: Bool = exchange(&isReplicated, with: next.isReplicated)
        history =
            wasReplicated && isReplicated ? history.suffix(Self.historyLimit - 1) + [contents] : []
        contents.apply(next.write)
        if !next.write.hasOnlyPages { highestIndex = max(highestIndex, next.head) }
    }
}
