import MeshWire

/// Limits what each node adds to the log: 5,000 signed commands, 50,000 batched ones or 40 MB a second.
///
/// A burst may have half of that.
struct CommandBudget: Sendable {
    /// A token is a byte of payload.
    private static let limit: RateLimit = RateLimit(perSecond: 40_000_000, burst: 20_000_000)
    /// The least that a command costs with a signature of its own, and in a batch.
    private static let signedCost: Int = 8000
    private static let batchedCost: Int = 800

    /// Bounded by the view.
    private var buckets: [NodeID: TokenBucket] = [:]

    func allows(_ node: NodeID, now: Instant) -> Bool { buckets[node]?.has(now: now) ?? true }

    mutating func charge(_ command: Command, now: Instant) {
        let least: Int = command.proof == nil ? Self.signedCost : Self.batchedCost
        buckets[command.origin.nodeID, default: TokenBucket(Self.limit)]
            .charge(max(least, command.payload.count), now: now)
    }
}
