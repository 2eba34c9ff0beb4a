import MeshWire

extension TokenBucket {
    /// Takes a token for a request of this node, so that the leader need not refuse it.
    mutating func admit(_ requests: String, now: Instant) throws(HuddleError) {
        guard !take(now: now) else { return }
        throw HuddleError(
            .tooFast,
            "too many \(requests): the limit is \(limit.perSecond) per second for each node"
        )
    }
}
