import MeshCrypto
import MeshTransport
import MeshWire

/// What discovery should say on this node's behalf.
struct Announcement: Sendable {
    /// The open invites.
    var invites: [InviteAnnouncement]
    /// Whether this node looks for somebody who invites.
    var isSearching: Bool
    /// Whether members of the room are missing.
    var isEstranged: Bool
    /// The slot of the code that this node is joining with.
    var wantedSlot: UInt8?
    /// The number of connections; beacons slow down in a large room.
    var peerCount: Int = 0
}

/// What discovery heard: a hint where somebody is, nothing more.
enum DiscoveryHint: Sendable {
    /// A member of our room; `reference` names it to members.
    case member(SocketAddress, reference: UInt64)
    /// Somebody invites.
    case invite(InviteBeacon, SocketAddress)
    /// A certificate from a node that has the room's first secret.
    case introduction([UInt8])
    /// A datagram of a lobby, of which only the header is checked.
    case lobby(LobbyMessageKind, [UInt8], SocketAddress)
}

/// Sealed beacons for members, invite beacons and probes for guests (`10-security.md` §8).
///
/// A beacon is an address hint; the handshake decides. Bounds: 20 datagrams a second from one source,
/// 500 in total, 64 sources told apart at a time.
struct Discovery: Sendable {
    private let nodeID: NodeID
    private let port: UInt16
    /// Unix time at the clock's origin, in seconds.
    private let unixOrigin: Int64
    private var generator: SeededGenerator
    private var secrets: any SecretSource
    private var key: BeaconKey?
    private var introductionKey: IntroductionKey?
    private var introductions: [(address: SocketAddress, datagram: [UInt8])] = []
    private var room: RoomID?
    private var viewTag: UInt64 = 0

    private var nextBeacon: Instant = .zero
    private var lastBeacon: Instant?
    private var fastUntil: Instant
    private var nextInvite: Instant = .zero
    private var lastInvite: Instant?
    private var nextProbe: Instant = .zero
    /// The slots that probes asked for last; their beacons go first.
    private var requested: [UInt8] = []
    private var replies: [(address: SocketAddress, invite: InviteAnnouncement)] = []
    private var probeTargets: [SocketAddress] = []
    private var rate = SourceRate()
    private(set) var statistics = DiscoveryStatistics()

    init(
        nodeID: NodeID,
        port: UInt16,
        unixOrigin: Int64,
        generator: SeededGenerator,
        secrets: any SecretSource,
        now: Instant
    ) {
        self.nodeID = nodeID
        self.port = port
        self.unixOrigin = unixOrigin
        self.generator = generator
        self.secrets = secrets
        fastUntil = now + Self.fastTime
    }

    /// The period of a beacon in quiet times, while members are missing, and after a change.
    static let period = (
        usual: Duration.seconds(2), estranged: Duration.seconds(1),
        fast: Duration.milliseconds(200)
    )
    /// How long the fast period lasts after a start or a change of the network.
    static let fastTime: Duration = .seconds(3)
    /// Beacons that are asked for keep at least this distance.
    static let spacing: Duration = .milliseconds(500)
    static let invitePeriod: Duration = .seconds(1)
    static let probePeriod: Duration = .seconds(1)
    /// Invite beacons that are multicast at a time.
    private static let inviteBurst: Int = 4
    /// The datagrams per second above which this node postpones its own beacons.
    private static let crowdedRate: Int = 40
    /// Introductions that are sent at a time, which stays below a receiver's limit for one source.
    private static let introductionBurst: Int = 16

    mutating func setRoom(_ secret: RoomSecret?, now: Instant) {
        key = secret.map(BeaconKey.init)
        introductionKey = secret.map(IntroductionKey.init)
        room = secret?.room
        viewTag = 0
        hurry(now: now)
    }

    mutating func setView(_ epoch: Epoch) {
        guard let room else { return }
        viewTag = Hash.viewTag(room, epoch)
    }

    /// Sends soon and often for a while: something changed.
    mutating func hurry(now: Instant) {
        fastUntil = now + Self.fastTime
        nextBeacon = now
        nextInvite = now
        nextProbe = now
    }

    /// Sends a probe to each host from the data port, which opens a stateful firewall for the reply.
    mutating func probe(_ hosts: [SocketAddress]) { probeTargets = hosts }

    /// Sends the end of a chain of certificates to a member, one in each datagram.
    mutating func introduce(_ chain: [[UInt8]], to address: SocketAddress) {
        guard let introductionKey else { return }
        for certificate in chain.suffix(Self.introductionBurst) {
            introductions.append((address, introductionKey.seal(certificate, from: &secrets)))
        }
    }

    /// How beacons of our room name `node`; zero outside a room.
    func reference(of node: NodeID) -> UInt64 {
        key?.nodeReference(node) ?? 0
    }

    // MARK: Sending

    func deadline(announcing announcement: Announcement) -> Instant? {
        var deadline: Instant?
        if key != nil { deadline = nextBeacon }
        if !announcement.invites.isEmpty { deadline = earliest(deadline, nextInvite) }
        if announcement.isSearching { deadline = earliest(deadline, nextProbe) }
        return deadline
    }

    mutating func poll(
        now: Instant,
        announcing announcement: Announcement,
        into batch: inout DatagramBatch
    ) {
        if let key, nextBeacon <= now {
            batch.append(beacon(key, now: now), to: .discovery)
            lastBeacon = now
            nextBeacon =
                now + beaconPeriod(announcement, now: now) * (1 + announcement.peerCount / 12)
        }
        if nextInvite <= now, !announcement.invites.isEmpty {
            let wanted: [InviteAnnouncement] = announcement.invites.filter {
                requested.contains($0.slot)
            }
            let others: [InviteAnnouncement] = announcement.invites.filter { !wanted.contains($0) }
            for invite in (wanted + others).prefix(Self.inviteBurst) {
                batch.append(inviteBeacon(invite), to: .discovery)
            }
            lastInvite = now
            nextInvite = now + jittered(Self.invitePeriod, percent: 10)
        }
        if announcement.isSearching, nextProbe <= now {
            batch.append(probe(announcement), to: .discovery)
            nextProbe = now + jittered(Self.probePeriod, percent: 10)
        }
        while let host = probeTargets.popLast() {
            batch.append(probe(announcement), to: .address(host))
        }
        for (address, datagram) in exchange(&introductions, with: []) {
            batch.append(datagram, to: .address(address))
        }
        while let (address, invite) = replies.popLast() {
            batch.append(inviteBeacon(invite), to: .discoveryReply(address))
        }
    }

    private mutating func probe(_ announcement: Announcement) -> [UInt8] {
        InviteProbe(nonce: secrets.identifier(), port: port, slot: announcement.wantedSlot).encode()
    }

    private mutating func beacon(_ key: BeaconKey, now: Instant) -> [UInt8] {
        let beacon = Beacon(
            nodeReference: key.nodeReference(nodeID),
            port: port,
            asksForBeacons: now < fastUntil,
            generation: key.generation,
            timeBucket: timeBucket(now),
            viewTag: viewTag
        )
        return key.seal(beacon, from: &secrets)
    }

    private func inviteBeacon(_ invite: InviteAnnouncement) -> [UInt8] {
        InviteBeacon(
            invite: invite.inviteID,
            slot: invite.slot,
            mode: .code,
            offersLink: invite.offersLink,
            port: port
        ).encode()
    }

    private mutating func beaconPeriod(_ announcement: Announcement, now: Instant) -> Duration {
        if now < fastUntil { return Self.period.fast }
        return announcement.isEstranged
            ? jittered(Self.period.estranged, percent: 20)
            : jittered(Self.period.usual, percent: 25)
    }

    private mutating func jittered(_ period: Duration, percent: Int) -> Duration {
        let spread = period / 100 * percent
        return generator.duration(in: (period - spread)...(period + spread))
    }

    private func timeBucket(_ now: Instant) -> UInt32 {
        UInt32(truncatingIfNeeded: (unixOrigin + now.nanoseconds / 1_000_000_000) / 30)
    }

    // MARK: Receiving

    /// Takes a datagram of discovery; what it says about an address, if anything new.
    mutating func receive(
        _ datagram: RawSpan,
        from source: SocketAddress,
        announcing announcement: Announcement,
        now: Instant
    ) -> DiscoveryHint? {
        guard rate.allows(source, now: now) else {
            statistics.tooFast += 1
            return nil
        }
        switch MessageType(rawValue: datagram.first ?? 0) {
        case .beacon:
            return receiveBeacon(
                datagram,
                from: source,
                mayAnswer: announcement.peerCount < 12,
                now: now
            )
        case .inviteBeacon:
            guard announcement.isSearching else { return nil }
            guard let beacon = try? InviteBeacon(datagram) else {
                statistics.malformed += 1
                return nil
            }
            statistics.invites += 1
            return .invite(beacon, source.with(port: beacon.port))
        case .probe:
            guard let probe = try? InviteProbe(datagram),
                let invite = announcement.invites.first(where: { probe.slot ?? $0.slot == $0.slot })
            else { return nil }
            requested =
                requested.filter { $0 != invite.slot }.suffix(Self.inviteBurst - 1) + [invite.slot]
            if probe.port != 0 { replies.append((source.with(port: probe.port), invite)) }
            nextInvite = min(nextInvite, max(now, (lastInvite ?? .zero) + Self.spacing))
            return nil
        case .introduction:
            guard let certificate = introductionKey?.open(datagram) else {
                statistics.foreign += 1
                return nil
            }
            return .introduction(certificate)
        case .lobby:
            let bytes: [UInt8] = datagram.copied
            guard let kind = LobbyMessageKind(of: bytes) else {
                statistics.malformed += 1
                return nil
            }
            return .lobby(kind, bytes, source)
        case .hello, .retry, .first, .second, .third, .data, nil:
            statistics.malformed += 1
            return nil
        }
    }

    private mutating func receiveBeacon(
        _ datagram: RawSpan,
        from source: SocketAddress,
        mayAnswer: Bool,
        now: Instant
    ) -> DiscoveryHint? {
        guard let key, let beacon = key.open(datagram) else {
            statistics.foreign += 1
            return nil
        }
        guard beacon.nodeReference != key.nodeReference(nodeID) else { return nil }
        statistics.beacons += 1
        let skew = Int64(beacon.timeBucket) - Int64(timeBucket(now))
        // Machines without a clock are welcome; a replayed beacon is a hint at most.
        if abs(skew) > 2 { statistics.skewed += 1 }
        if rate.total > Self.crowdedRate {
            // Many nodes are starting at once, and each beacon wakes all of them.
            nextBeacon = max(nextBeacon, min(now + .seconds(1), (lastBeacon ?? now) + .seconds(5)))
        } else if beacon.asksForBeacons, mayAnswer {
            nextBeacon = min(nextBeacon, max(now, (lastBeacon ?? .zero) + Self.spacing))
        }
        return .member(source.with(port: beacon.port), reference: beacon.nodeReference)
    }
}

/// What discovery heard and dropped.
package struct DiscoveryStatistics: Hashable, Sendable {
    /// Beacons of members.
    package var beacons: UInt64 = 0
    /// Beacons that do not open: another room's, or noise.
    package var foreign: UInt64 = 0
    /// Beacons whose sender's clock is more than a minute off.
    package var skewed: UInt64 = 0
    /// Invite beacons heard while searching.
    package var invites: UInt64 = 0
    /// Datagrams that are none of discovery's.
    package var malformed: UInt64 = 0
    /// Datagrams above the rate of their source or of all.
    package var tooFast: UInt64 = 0

    package init() {}
}

/// Limits datagrams by source and in total; bounded in size.
struct SourceRate: Sendable {
    static let perSource: Int = 20
    static let perSecond: Int = 500

    /// The datagrams that were allowed in the clock's current second.
    private(set) var total: Int = 0
    private var second: Int64 = .min
    private var all: TokenBucket = TokenBucket(RateLimit(perSecond: SourceRate.perSecond))
    private var sources: TokenBucketTable<SocketAddress> = TokenBucketTable(
        RateLimit(perSecond: SourceRate.perSource),
        capacity: 64
    )

    mutating func allows(_ source: SocketAddress, now: Instant) -> Bool {
        // On loopback processes share an address, so the port tells them apart.
        let name: SocketAddress = source.isLoopback ? source : source.with(port: 0)
        // A loud source spends its own share only.
        guard all.has(now: now), sources.take(for: name, now: now) else { return false }
        all.charge(now: now)
        let current: Int64 = now.nanoseconds / 1_000_000_000
        total = current == second ? total + 1 : 1
        second = current
        return true
    }
}
