import MeshWire

/// Chooses the path on which packets go to one peer (RFC 9000, sections 8 and 9).
///
/// Packets are accepted from any address, and each side chooses for itself. Data moves to a path only
/// after a challenge has been answered on it, and only if the current path is stalled, ranks lower, or
/// has lost a ``PathRace``.
struct PathManager {
    /// A path to send a challenge on.
    struct Probe {
        let path: NetworkPath
        /// Whether only a received datagram names the address, so that the amplification limit applies.
        var isLimited: Bool = false
    }

    /// What the connection knows about the current path.
    struct Health {
        let unacknowledgedSince: Instant?
        let probeTimeout: Nanoseconds
    }

    private static let learnedLimit: Int = 8
    /// Bounds the wait for a stall, because a dead path cannot correct an outdated round-trip time.
    private static var stallLimit: Nanoseconds { 4 * .second }
    /// How long direct paths are tried alone.
    private static let relayDelay: Duration = .milliseconds(700)

    private(set) var current: NetworkPath
    /// The addresses that the peer reported as its own.
    private(set) var advertised: [SocketAddress] = []
    private var advertisement: UInt64 = 0
    /// The paths on which the peer or its beacons were heard, oldest first.
    private var learned: [Probe] = []
    /// The unanswered challenge of each path.
    private var challenges: [(path: NetworkPath, token: [UInt8], sentAt: Instant)] = []
    private var validatedAt: Instant
    /// When one end lost its address on the current path.
    private var brokenAt: Instant?
    private var search: (start: Instant, rounds: Int, next: Instant)?
    private var nextUpgrade: Instant?
    private var race: PathRace?

    init(_ path: NetworkPath, now: Instant) { (current, validatedAt) = (path, now) }

    /// Whether the peer is, or may be, at `address`.
    func contains(_ address: SocketAddress) -> Bool {
        current.remote == address || advertised.contains(address)
            || learned.contains { $0.path.remote == address }
    }

    /// Records a path on which something of the peer arrived.
    mutating func learn(_ path: NetworkPath, now: Instant) {
        guard path != current, !learned.contains(where: { $0.path == path }) else { return }
        remember(Probe(path: path, isLimited: true))
        hurry(now: now)
    }

    /// Replaces the peer's own addresses, unless a later list has arrived.
    mutating func setAdvertised(_ addresses: [SocketAddress], sequence: UInt64, now: Instant) {
        guard sequence > advertisement else { return }
        let usable: [SocketAddress] = addresses.compactMap { $0.interpreted(from: current.remote) }
        if advertised.contains(current.remote), !usable.contains(current.remote) { brokenAt = now }
        (advertised, advertisement) = (usable, sequence)
        startRace(now: now)
        hurry(now: now)
    }

    /// Reacts to a change of this host's addresses.
    mutating func removeLocal(_ lost: [SocketAddress], now: Instant) {
        learned.removeAll { $0.path.local.map(lost.contains) == true }
        if current.local.map(lost.contains) == true { brokenAt = now }
        search?.rounds = 0
        startRace(now: now)
        hurry(now: now)
    }

    /// When ``takeProbes(_:relays:now:)`` has work; `mutating` only so that it is not copied.
    mutating func deadline(_ health: Health) -> Instant? {
        let stall: Instant? = stallTime(health)
        let upgrade: Instant? = earliest(nextUpgrade, race?.nextRound)
        return earliest(stall == search?.start ? search?.next : stall, upgrade)
    }

    /// Returns the paths to challenge now, best first: all while stalled, and otherwise the better ones.
    mutating func takeProbes(_ health: Health, relays: [SocketAddress], now: Instant) -> [Probe] {
        var probes: [Probe] = []
        if let due = nextUpgrade, due <= now {
            probes = candidates.filter { $0.path.remote.kind < current.remote.kind }
            let interval: Duration = .seconds(current.remote.kind == .relayed ? 1 : 5)
            nextUpgrade = probes.isEmpty ? nil : now + interval
        }
        if race?.nextRound ?? .distantFuture <= now {
            let entrants: [SocketAddress] = race?.beginRound(now: now) ?? []
            if entrants.isEmpty { race = nil } else { probes.append(Probe(path: current)) }
            probes += entrants.map { Probe(path: NetworkPath($0)) }
        }
        guard let stall = stallTime(health), stall <= now else { return probes }
        if search?.start != stall { search = (stall, 0, now) }
        guard let (_, rounds, next) = search, next <= now else { return probes }
        let interval: Duration = max(
            health.probeTimeout.duration,
            Self.searchInterval(after: rounds)
        )
        search = (stall, rounds + 1, now + interval)
        let needsRelay: Bool = now - stall >= Self.relayDelay || current.remote.kind == .relayed
        probes =
            [Probe(path: current)]
            + candidates.filter { needsRelay || $0.path.remote.kind != .relayed }
        for turn in 0..<(needsRelay ? min(relays.count, 2) : 0) {
            probes.append(Probe(path: NetworkPath(relays[(2 * rounds + turn) % relays.count])))
        }
        return probes
    }

    /// Returns the path's unanswered challenge, or else records a new one.
    mutating func challenge(
        for path: NetworkPath,
        now: Instant,
        new token: () -> [UInt8]
    ) -> [UInt8] {
        if let known = challenges.first(where: { $0.path == path }) { return known.token }
        if challenges.count >= 2 * Limits.members { challenges.removeFirst() }
        challenges.append((path, token(), now))
        return challenges[challenges.count - 1].token
    }

    /// Returns whether a response answers the challenge that went to the address it came from.
    mutating func takeChallenge(
        _ token: [UInt8],
        answeredOn path: NetworkPath,
        now: Instant
    ) -> Bool {
        let index: Int? = challenges.firstIndex {
            $0.token == token && $0.path.remote == path.remote
        }
        guard let index else { return false }
        // A repeated challenge counts from its first copy, so no path can seem faster than it is.
        let sentAt: Instant = challenges.remove(at: index).sentAt
        race?.record(now - sentAt, to: path.remote)
        return true
    }

    /// Takes a path that has just carried a round trip, and returns whether it replaces the current one.
    mutating func validated(_ path: NetworkPath, _ health: Health, now: Instant) -> Bool {
        let isStalled: Bool = stallTime(health).map { $0 <= now } ?? false
        let isBetter: Bool =
            path.remote.kind < current.remote.kind || race?.isWon(by: path.remote) == true
        guard path == current || isStalled || isBetter else {
            remember(Probe(path: path))
            return false
        }
        (validatedAt, brokenAt, search) = (now, nil, nil)
        guard path != current else { return false }
        remember(Probe(path: NetworkPath(current.remote)))
        (current, challenges, nextUpgrade) = (path, [], now + .seconds(1))
        startRace(now: now)
        return true
    }

    private mutating func startRace(now: Instant) {
        race = PathRace(from: current.remote, among: advertised, now: now)
    }

    private var candidates: [Probe] {
        // The source of the current path may be at fault, so its address is also tried from any source.
        let named: [Probe] = ([current.remote] + advertised).map { Probe(path: NetworkPath($0)) }
        var unique: [Probe] = []
        for probe in named + learned
        where probe.path != current && !unique.contains(where: { $0.path == probe.path }) {
            unique.append(probe)
        }
        return unique.sorted { $0.path.remote.kind < $1.path.remote.kind }
    }

    /// Backs off, because every member searches for a crashed peer through every other.
    private static func searchInterval(after rounds: Int) -> Duration {
        .milliseconds(rounds < 10 ? 100 : rounds < 20 ? 400 : 1000)
    }

    @inline(__always)
    private func stallTime(_ health: Health) -> Instant? {
        brokenAt
            ?? health.unacknowledgedSince.map {
                max($0, validatedAt).adding(
                    100 * .millisecond + min(health.probeTimeout * 2, Self.stallLimit)
                )
            }
    }

    private mutating func remember(_ probe: Probe) {
        learned.removeAll { $0.path == probe.path }
        learned = learned.suffix(Self.learnedLimit - 1) + [probe]
    }

    private mutating func hurry(now: Instant) {
        let soon: Instant = now + .milliseconds(10)
        if let next = search?.next { search?.next = min(next, soon) }
        nextUpgrade = earliest(nextUpgrade, soon)
    }
}
