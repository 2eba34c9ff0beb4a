import MeshConsensus
import MeshWire

/// A node's disk: it takes time to sync, can be full, and loses what is not synced when the node dies.
final class SimulatedDisk {
    /// The time that a write takes.
    var latency: Duration = .milliseconds(2)
    var isFull: Bool = false
    private(set) var contents: StoredState = StoredState()

    /// The highest index of a log that has reached the disk.
    private(set) var highestIndex: UInt64 = 0

    private var pending: [(write: StorageWrite, head: UInt64, due: Instant)] = []

    var deadline: Instant? { pending.first?.due }

    func repair() { (latency, isFull) = (.milliseconds(2), false) }

    func begin(_ write: StorageWrite, head: UInt64, now: Instant) {
        pending.append((write, head, max(now, pending.last?.due ?? now) + latency))
    }

    /// Finishes the oldest write if it is due.
    func finish(now: Instant) -> (id: UInt64, isStored: Bool)? {
        guard let (write, head, due) = pending.first, due <= now else { return nil }
        pending.removeFirst()
        apply(write, head: head)
        return (write.id, !isFull)
    }

    /// Ends the writes in flight; the oldest reaches the disk in one case of four.
    func losePower() {
        if let (write, head, _) = pending.first, write.id % 4 == 0 { apply(write, head: head) }
        pending = []
    }

    private func apply(_ write: StorageWrite, head: UInt64) {
        guard !isFull else { return }
        contents.apply(write)
        highestIndex = max(highestIndex, head)
    }
}
