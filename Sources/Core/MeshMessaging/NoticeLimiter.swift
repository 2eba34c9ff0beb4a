import MeshWire

/// Limits notices to five per second and sender.
struct NoticeLimiter {
    private var recent: [(sender: NodeID, time: Instant)] = []

    mutating func admits(_ sender: NodeID, at now: Instant) -> Bool {
        recent.removeAll { now - $0.time >= .seconds(1) }
        guard recent.count(where: { $0.sender == sender }) < 5 else { return false }
        recent.append((sender, now))
        return true
    }
}
