import MeshConsensus
import MeshWire

/// A node's disk: it takes time to sync, can be full, and loses what is not synced when the node dies.
final class SimulatedDisk {
    /// The time that a write takes.
    var latency: Duration = .milliseconds(2)
    var isFull: Bool = false
    private(set) var contents: StoredState = StoredState()

    private var pending: [(write: StorageWrite, due: Instant)] = []

    var deadline: Instant? { pending.first?.due }

    func repair() { (latency, isFull) = (.milliseconds(2), false) }

    func begin(_ write: StorageWrite, now: Instant) {
        pending.append((write, max(now, pending.last?.due ?? now) + latency))
    }

    /// Finishes the oldest write if it is due.
    func finish(now: Instant) -> (id: UInt64, isStored: Bool)? {
        guard let (write, due) = pending.first, due <= now else { return nil }
        pending.removeFirst()
        if !isFull { contents.apply(write) }
        return (write.id, !isFull)
    }

    /// Ends the writes in flight; the oldest reaches the disk in one case of four.
    func losePower() {
        if let write = pending.first?.write, write.id % 4 == 0, !isFull { contents.apply(write) }
        pending = []
    }
}
