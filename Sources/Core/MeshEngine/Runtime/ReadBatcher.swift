import MeshConsensus
import MeshMessaging

/// Collects this process's reads, so that the leader confirms them together.
///
/// A confirmation that begins after a read was asked for is as good as one of its own.
struct ReadBatcher: Sendable {
    struct Batch: Sendable {
        let level: ReadLevel
        var requests: [RequestID] = []
    }

    private var open: Batch?

    var requests: [RequestID] { open?.requests ?? [] }

    /// Adds a read, and returns the batch before it if that has another level.
    mutating func add(_ request: RequestID, level: ReadLevel) -> Batch? {
        let closed: Batch? =
            open?.level == level ? nil : exchange(&open, with: Batch(level: level))
        open?.requests.append(request)
        return closed
    }

    mutating func take() -> Batch? { open.take() }
}
