import MeshWire

/// The links to all known processes, and how far this process trusts its own sense of time.
struct PeerTable: Sendable {
    private static let worstHealth: Int = 8

    /// The slack of the slowest live link or of the own disk.
    private(set) var largestSlack: Duration = .zero
    /// Rises with each pause of this process, and lengthens its timeouts (Lifeguard's local health).
    private(set) var health: Int = 0
    /// Whether the leader last said that a quorum answers it.
    var leaderHasQuorum: Bool = false
    private var links: TagMap<Link> = TagMap()
    private var healthAt: Instant
    /// The leaders that signed two histories.
    private var distrusted: [UInt64] = []

    init(now: Instant) { healthAt = now }

    /// All links, ordered by tag.
    var all: InPlaceArray<Link> { links.values }

    subscript(tag: UInt64) -> Link? { links[tag] }

    func isReachable(_ process: ProcessID) -> Bool { links[process.tag]?.isReachable == true }

    func roundTripTimeout(_ tag: UInt64) -> Duration { links[tag]?.timer.timeout ?? .zero }

    func isDistrusted(_ tag: UInt64) -> Bool { distrusted.contains(tag) }

    mutating func update(_ tag: UInt64, _ change: (inout Link) -> Void) {
        links.update(tag, change)
    }

    /// Adds a link if it is missing; in a full table, it replaces one to an unreachable non-member.
    mutating func add(_ process: ProcessID, view: View?, now: Instant) {
        guard links.index(of: process.tag) == nil else { return }
        if links.count >= ConsensusLimits.links {
            let spare: Link? = all.first {
                !$0.isReachable && view?.member(tag: $0.process.tag) == nil
            }
            guard let spare else { return }
            links[spare.process.tag] = nil
        }
        links[process.tag] = Link(process: process, now: now)
        assert(links.count <= ConsensusLimits.links)
    }

    mutating func disconnect(_ process: ProcessID, view: View?) {
        links.update(process.tag) { $0.disconnect() }
        if view?.member(tag: process.tag) == nil { links[process.tag] = nil }
    }

    /// Returns whether this process was paused within the last `interval`.
    func wasPaused(_ interval: Duration, _ now: Instant) -> Bool {
        health > 0 && now - healthAt <= interval
    }

    /// Records a message, and returns whether it disproves an eviction.
    mutating func recordMessage(_ inbound: Inbound, now: Instant) -> Bool {
        var wasSuspectedFalsely: Bool = false
        links.update(inbound.sender.tag) {
            $0.isStale = inbound.has(MessageHeader.stale)
            $0.lacksFormerWrite = inbound.has(MessageHeader.forgetful)
            wasSuspectedFalsely = $0.recordPacket(isDirect: !inbound.isRelayed, now: now)
        }
        return wasSuspectedFalsely
    }

    /// Records that a process has acted as a member of the view.
    mutating func recordResponse(of process: ProcessID, now: Instant) {
        links.update(process.tag) { $0.detector.recordResponse(now: now) }
    }

    mutating func distrust(_ leader: ProcessID) {
        distrusted = distrusted.suffix(ConsensusLimits.estranged - 1) + [leader.tag]
        leaderHasQuorum = false
    }

    /// Makes all beacons due.
    mutating func hurryBeacons(now: Instant) { links.updateAll { $1.beacon.hurry(now: now) } }

    mutating func refresh(diskDelay: Duration, now: Instant) {
        let slack: Int64 = all.indices.reduce(0) { max($0, all[$1].slackNanoseconds(now: now)) }
        largestSlack = max(diskDelay, .nanoseconds(slack))
        if health > 0, now - healthAt >= Timeout.period { (health, healthAt) = (health - 1, now) }
    }

    /// Discounts all silence, because this process was paused.
    mutating func resume(now: Instant) {
        (health, healthAt, leaderHasQuorum) = (min(Self.worstHealth, health + 2), now, false)
        links.updateAll { $1.resume(now: now) }
    }
}
