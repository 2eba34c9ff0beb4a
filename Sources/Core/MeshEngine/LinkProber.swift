import MeshTransport
import MeshWire

/// Pings idle links in turn, so that their round-trip time and loss stay current.
struct LinkProber {
    private static let interval: Duration = .milliseconds(250)
    /// Bounds the traffic of the whole room, so that each link of a large room is pinged less often.
    private static let pingsPerRound: Int = 120

    private(set) var deadline: Instant?
    private var next: Int = 0

    /// Returns whether a round was due.
    mutating func advance(links: [Link], endpoint: inout Endpoint, now: Instant) -> Bool {
        guard deadline ?? now <= now else { return false }
        deadline = links.isEmpty ? nil : now + Self.interval
        for _ in 0..<min(links.count, Self.pingsPerRound / (links.count + 1)) {
            next = (next + 1) % links.count
            endpoint.ping(links[next].process.nodeID, ifIdleSince: now - Self.interval / 2)
        }
        return true
    }
}
