import MeshWire

/// A stateful firewall that admits only replies, as a default-deny rule set with connection tracking does.
struct Firewall {
    private static let timeout: Duration = .seconds(30)

    private var flows: [NetworkPath: Instant] = [:]

    mutating func sent(on path: NetworkPath, now: Instant) { flows[path] = now + Self.timeout }

    func admits(_ path: NetworkPath, now: Instant) -> Bool { flows[path] ?? now > now }
}
