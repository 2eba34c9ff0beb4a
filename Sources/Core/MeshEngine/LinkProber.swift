import MeshTransport
import MeshWire

/// Pings idle links in turn, so that their round-trip time and loss stay current while somebody watches.
struct LinkProber {
    private static let interval: Duration = .milliseconds(250)
    /// Bounds the traffic of the whole room, so that each link of a large room is pinged less often.
    private static let pingsPerRound: Int = 120
    /// Two reads of the figures within this time show that somebody watches, for as long again.
    private static let watchTime: Duration = .seconds(3)

    private(set) var deadline: Instant?
    private var next: Int = 0
    private var lastInspection: Instant?
    private var watchedUntil: Instant = .distantPast

    mutating func noteInspection(now: Instant) {
        if let last = exchange(&lastInspection, with: now), now - last < Self.watchTime {
            watchedUntil = now + Self.watchTime
        }
    }

    /// Returns whether a round was due.
    mutating func advance(links: [Link], endpoint: inout Endpoint, now: Instant) -> Bool {
        guard deadline ?? now <= now else { return false }
        deadline = links.isEmpty ? nil : now + Self.interval
        // Otherwise a node sends at most four pings a second, however many links it has.
        let idle: Duration = now < watchedUntil ? Self.interval / 2 : Self.interval * links.count
        for _ in 0..<min(links.count, Self.pingsPerRound / (links.count + 1)) {
            next = (next + 1) % links.count
            endpoint.ping(links[next].process.nodeID, ifIdleSince: now - idle)
        }
        return true
    }
}
