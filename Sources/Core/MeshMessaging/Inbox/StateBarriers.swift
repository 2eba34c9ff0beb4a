import MeshWire

/// The places in a stream's queue where delivery waits for the room's state.
///
/// There is at most one for each queued batch, and one for the next.
final class StateBarriers {
    private struct Barrier {
        let position: Position
        let deadline: Instant
        /// The number of batches that the stream had received before it.
        let batch: Int
    }

    private var barriers: Queue<Barrier> = Queue()

    var isEmpty: Bool { barriers.isEmpty }

    /// Makes the batch with this number wait for `position`, until `deadline` at the latest.
    func add(_ position: Position, before batch: Int, until deadline: Instant) {
        let barrier = Barrier(position: position, deadline: deadline, batch: batch)
        if barriers.last?.batch == batch {
            barriers[barriers.count - 1] = barrier
        } else {
            barriers.append(barrier)
        }
    }

    /// Returns until when a batch must wait, or `nil` if it may be delivered.
    func deadline(of batch: Int, applied: Position, now: Instant) -> Instant? {
        while let first = barriers.first, first.batch <= batch {
            if first.position > applied, first.deadline > now { return first.deadline }
            barriers.popFirst()
        }
        return nil
    }
}
