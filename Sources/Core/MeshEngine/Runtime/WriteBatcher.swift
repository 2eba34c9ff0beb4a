import MeshConsensus
import MeshMessaging
import MeshSession
import MeshWire

/// Collects this process's final writes, so that they share a log entry.
struct WriteBatcher: Sendable {
    /// What the writes of a batch have in common.
    struct Target: Equatable, Sendable {
        let session: SessionID
        let level: WriteLevel
    }

    struct Batch: Sendable {
        let target: Target
        var writes: WriteBatch = WriteBatch()
        var requests: [RequestID] = []
    }

    private var open: Batch?

    var requests: [RequestID] { open?.requests ?? [] }
    var isFull: Bool { requests.count == WriteBatch.countLimit }

    /// Adds a write, and returns the batch before it if that cannot take it.
    mutating func add(
        _ command: RoomCommand,
        fences: [Fence],
        to target: Target,
        for request: RequestID
    ) -> Batch? {
        var closed: Batch?
        if open?.target != target || open?.writes.append(command, fences: fences) != true {
            closed = exchange(&open, with: Batch(target: target))
            let fits: Bool? = open?.writes.append(command, fences: fences)
            assert(fits == true, "an empty batch takes any write")
        }
        open?.requests.append(request)
        return closed
    }

    mutating func take() -> Batch? { open.take() }
}
