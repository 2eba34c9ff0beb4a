import MeshCrypto
import MeshWire

/// One other node: its keys, its path and its connection.
///
/// Few of many peers have work at a time, so a peer is visited only when it is ``due``.
final class Peer {
    /// The bytes per second that a relay forwards for one sender.
    static let relayRate: Double = 2_500_000
    /// How often a connection without usable keys is visited.
    private static let stuckInterval: Duration = .milliseconds(1)
    private static let unconfirmedLimit: Int = 3

    let nodeID: NodeID
    /// The process to which the connection belongs.
    var incarnation: UInt64
    /// It outlives keys and, within the grace period, silence; use ``wake()`` to change it.
    private(set) var connection: Connection { didSet { wake() } }
    var paths: PathManager { didSet { wake() } }
    /// When the last authenticated packet arrived.
    var lastHeard: Instant { didSet { wakeForTraffic() } }
    /// Whether `connected` was reported.
    var isConnected: Bool = false { didSet { invalidateTimers() } }
    /// Whether the peer may still hold a connection that has ended here; its packets are ignored
    /// until it shows that it has started a new one too.
    var isGated: Bool = false { didSet { invalidateTimers() } }
    /// When the gate first held back a packet; a new handshake does not change it.
    var firstIgnored: Instant?
    /// Whether it has been silent for longer than the idle timeout.
    var isAway: Bool = false { didSet { invalidateTimers() } }
    /// This node's handshake with the peer, if one is under way.
    var renewal: DialID? { didSet { invalidateTimers() } }
    /// The earliest time for the next one.
    var nextAttempt: Instant { didSet { invalidateTimers() } }
    /// Whether the peer has invited this node and so may send a GRANT, and the one that it sent.
    var grant: (isExpected: Bool, bytes: [UInt8]?) = (false, nil)
    var (relayBudget, handshakes): (TokenBucket, TokenBucket)
    /// Whether its deadline is left out of ``EndpointContext/othersDue``.
    var isRecent: Bool = false
    /// When the peer has work next; any change makes that now.
    private(set) var due: Instant = .distantPast
    /// When its timers need to run next; unlike ``due``, traffic leaves it as it is.
    private(set) var timersDue: Instant = .distantPast
    /// The keys that carry data.
    private(set) var current: PairKeys? { didSet { invalidateTimers() } }
    /// The keys before those, which open packets and seal acknowledgments.
    private(set) var previous: PairKeys? { didSet { invalidateTimers() } }
    /// The handshakes that this node answered, oldest first; the initiator may have dialed several
    /// addresses, and confirms the answer that reaches it first.
    private(set) var unconfirmed: [PairKeys] = [] { didSet { invalidateTimers() } }

    private let context: EndpointContext
    /// When its keys or its silence need attention, at the earliest; traffic leaves this valid.
    private var maintenanceDue: Instant = .distantPast
    /// Since when the current keys have been due for renewal.
    private var rekeyWanted: Instant?
    private var nextSpace: UInt32 = 0

    init(_ claim: Authentication, on path: NetworkPath, context: EndpointContext, now: Instant) {
        (nodeID, incarnation, self.context) = (claim.nodeID, claim.incarnation, context)
        connection = Self.connect(nodeID, context, now: now)
        paths = PathManager(path, now: now)
        relayBudget = TokenBucket(RateLimit(perSecond: Int(Self.relayRate), burst: 250_000))
        handshakes = TokenBucket(context.configuration.peerRate)
        (lastHeard, nextAttempt) = (now, now)
        wake()
    }

    var address: SocketAddress { paths.current.remote }
    var isDirect: Bool { isConnected && address.relayed == nil }
    var allKeys: [PairKeys] { unconfirmed + [current, previous].compactMap(\.self) }

    /// Discards both cached deadlines.
    func invalidateTimers() {
        maintenanceDue = .distantPast
        wake()
    }

    func resetConnection(now: Instant) { connection = Self.connect(nodeID, context, now: now) }

    /// Makes the peer due, and returns its connection.
    @inline(__always)
    @discardableResult
    func wake() -> Connection {
        timersDue = .distantPast
        return wakeForTraffic()
    }

    /// The same for a packet or a message that starts no timer which is due at once.
    @inline(__always)
    @discardableResult
    func wakeForTraffic() -> Connection {
        due = .distantPast
        if !isRecent { context.othersDue = .distantPast }
        return connection
    }

    private static func connect(
        _ id: NodeID,
        _ context: EndpointContext,
        now: Instant
    ) -> Connection {
        // Each connection advances the generator, on which recorded traces depend.
        _ = context.chance.next()
        let limits: TransportConfiguration = context.configuration.transport
        return Connection(configuration: limits, peer: id, events: context.events, now: now)
    }

    // MARK: Keys

    /// Returns a packet number space for the keys of a new handshake.
    func takeSpace() -> UInt32 { exchange(&nextSpace, with: nextSpace &+ 1) }

    func addUnconfirmed(_ keys: PairKeys, now: Instant) {
        for old in unconfirmed
        where old.incarnation != keys.incarnation || keys.mode != .member
            || unconfirmed.count >= Self.unconfirmedLimit
        {
            forget(old, now: now)
        }
        unconfirmed.append(keys)
    }

    /// Drops the handshakes that other processes finished before `time`, when that of `keys` still ran.
    ///
    /// Those processes have ended, but a late confirmation from one would replace its successor.
    func forgetPredecessors(of keys: PairKeys, before time: Instant, now: Instant) {
        for old in unconfirmed where old.incarnation != keys.incarnation && old.established <= time
        {
            forget(old, now: now)
        }
    }

    /// Takes keys off the unconfirmed list, and drops the answers before them.
    func confirm(_ keys: PairKeys, now: Instant) {
        for older in unconfirmed.prefix(while: { $0 !== keys }) where keys.role == .responder {
            keys.dial = keys.dial ?? older.dial
            forget(older, now: now)
        }
        unconfirmed.removeAll { $0 === keys }
    }

    /// Makes confirmed keys current, unless they lose a simultaneous open and become the previous ones.
    func adopt(_ keys: PairKeys, now: Instant) {
        let loses: Bool = isConnected && current.map { prevails($0, over: keys, now: now) } == true
        keys.established = now
        if let retiring = loses ? keys : current {
            forget(previous, now: now)
            retiring.retires = now + context.configuration.previousKeyLife
            previous = retiring
        }
        if !loses {
            current = keys
            connection.sizePackets(for: keys.box.traffic.suite)
            connection.adopt(space: keys.space, resumed: isConnected && isAway, now: now)
        }
        // The packets so far carried this node's AUTH, and will be acknowledged.
        let used: UInt64 = keys.box.traffic.sealing.counter
        if used > 0 { connection.skip(space: keys.space, number: used - 1) }
        rekeyWanted = nil
        assert(current?.isConfirmed == true)
    }

    /// Wipes keys; what is unacknowledged under them is sent again.
    func forget(_ keys: PairKeys?, now: Instant) {
        guard let keys else { return }
        if current === keys { current = nil }
        if previous === keys { previous = nil }
        unconfirmed.removeAll { $0 === keys }
        wake().retire(space: keys.space, now: now)
        context.release(keys, now: now)
    }

    func releaseKeys(now: Instant) {
        for keys in allKeys { context.release(keys, now: now) }
        (current, previous, unconfirmed) = (nil, nil, [])
    }

    /// Of two handshakes that cross or end within a second, both ends use that of the smaller initiator.
    ///
    /// `new` still has the time of its last handshake message; its confirmation may have come much later.
    private func prevails(_ old: PairKeys, over new: PairKeys, now: Instant) -> Bool {
        let isSimultaneous: Bool =
            new.established <= old.established
            || now - old.established < context.configuration.simultaneousWindow
        return isSimultaneous && old.role != new.role
            && !old.box.traffic.sealing.isSpent(now: now)
            && (old.role == .initiator) == (context.nodeID < nodeID)
    }

    // MARK: Packets

    /// Queues a packet of the endpoint's own frames under the current keys.
    func send(_ frames: [Frame], on path: NetworkPath, now: Instant) {
        guard let current, let number = context.send(frames, under: current, on: path, now: now)
        else { return }
        wake().skip(space: current.space, number: number, isOffPath: path != paths.current)
    }

    /// Appends the packets that may leave; those for a relay go to the outbox, to be sealed again.
    func poll(into batch: inout DatagramBatch, now: Instant) {
        // A peer that acknowledges an unused number is lying (RFC 9000, section 21.4).
        if let keys = current, keys.box.traffic.sealing.counter >= keys.nextSkip {
            let number: UInt64 = keys.box.traffic.sealing.counter
            keys.nextSkip = number + 256 + context.chance.next() % 2048
            keys.box.traffic.sealing.skip(to: number + 1)
            connection.markUnsent(space: keys.space, number: number)
        }
        let isRelayed: Bool = address.relayed != nil
        connection.limitRate(to: isRelayed ? Self.relayRate : .infinity)
        if isRelayed { buildIntoOutbox(now: now) } else { build(into: &batch, now: now) }
    }

    func buildIntoOutbox(now: Instant) {
        var batch: DatagramBatch = DatagramBatch()
        build(into: &batch, now: now)
        context.outbox += batch.entries.map { (paths.current, batch.bytes(of: $0)) }
    }

    private func build(into batch: inout DatagramBatch, now: Instant) {
        if let previous { build(under: previous, into: &batch, now: now) }
        if let current { build(under: current, into: &batch, now: now) }
    }

    private func build(under keys: PairKeys, into batch: inout DatagramBatch, now: Instant) {
        let (box, connection): (KeyBox, Connection) = (keys.box, connection)
        while !box.traffic.sealing.isSpent(now: now),
            connection.build(space: keys.space, number: box.traffic.sealing.counter, now: now)
        {
            batch.append(to: .address(paths.current.remote), from: paths.current.local) { buffer in
                _ = connection.packet.bytes.withBytes { box.seal($0, into: &buffer, now: now) }
            }
            if connection.isSplitting { batch.isolateLast() }
        }
        if box.traffic.wantsRekey(now: now) { invalidateTimers() }
    }

    // MARK: Timers

    func needsMaintenance(at now: Instant) -> Bool { maintenanceDue <= now }

    /// Repeats this node's AUTH, and drops the keys that their initiator never confirmed.
    func maintainUnconfirmed(now: Instant) {
        for keys in unconfirmed {
            if keys.established + context.configuration.confirmationTimeout <= now {
                forget(keys, now: now)
                if let id = keys.dial { context.events.append(.dialFailed(id, .unconfirmed)) }
            } else if keys.resend.fire(now: now) {
                context.sendProof(under: keys, now: now)
                if keys.mode == .member, keys.resend.isLate, !isConnected {
                    context.events.append(.unlisted(at: keys.path.remote))
                }
            }
        }
    }

    /// Drops outdated keys, and returns whether a handshake has to start.
    func maintainKeys(now: Instant) -> Bool {
        if now - lastHeard >= context.configuration.transport.idleTimeout { isAway = true }
        if let previous, retirement(of: previous) <= now { forget(previous, now: now) }
        // After a simultaneous open, the peer may lack our current keys and still be heard under
        // the previous ones. Dropping the current keys starts a new handshake.
        if let current,
            current.box.traffic.stopInstant <= now
                || lastHeard - max(current.lastOpened, current.established) > .seconds(3)
        {
            forget(current, now: now)
        }
        return renewalDue(now: now) ?? .never <= now
    }

    /// Sets ``due``, after everything that could leave has left.
    func schedule(now: Instant) {
        if maintenanceDue <= now { maintenanceDue = nextMaintenance(now: now) }
        var next: Instant = maintenanceDue
        if isConnected || isGated {
            let lanes: Instant = connection.deadline(now: now) ?? .never
            next = min(next, lanes <= now ? now + Self.stuckInterval : lanes)
            next = min(next, paths.deadline(connection.health) ?? .never)
        }
        (due, timersDue) = (next, next)
    }

    private func nextMaintenance(now: Instant) -> Instant {
        let limits: EndpointConfiguration = context.configuration
        var due: [Instant?] = unconfirmed.flatMap {
            [$0.resend.next, $0.established + limits.confirmationTimeout]
        }
        if isConnected || isGated {
            due += [
                lastHeard + (isAway ? limits.transport.grace : limits.transport.idleTimeout),
                previous.map(retirement), current.map { $0.box.traffic.stopInstant },
                renewalDue(now: now),
            ]
        }
        // A peer without keys or a connection is about to be removed.
        return due.reduce(nil, earliest) ?? now + Self.stuckInterval
    }

    /// Previous keys stay for a while after they were replaced, and after their last packet.
    private func retirement(of keys: PairKeys) -> Instant {
        let idle: Instant = keys.lastOpened + context.configuration.previousKeyLife
        return min(max(keys.retires, idle), keys.box.traffic.stopInstant)
    }

    /// The smaller identity renews first; the larger follows only if that fails, or the keys run out.
    private func renewalDue(now: Instant) -> Instant? {
        guard renewal == nil, context.admission.roomKeys != nil else { return nil }
        guard !isAway, let box = current?.box else { return nextAttempt }
        guard unconfirmed.isEmpty else { return nil }
        let stagger: Duration = context.nodeID < nodeID ? .zero : context.configuration.rekeyStagger
        guard box.traffic.wantsRekey(now: now) else {
            return max(nextAttempt, box.traffic.rekeyInstant + stagger)
        }
        let since: Instant = rekeyWanted ?? now
        rekeyWanted = since
        let limits: KeyLimits = context.configuration.keyLimits ?? KeyLimits(box.traffic.suite)
        let used: UInt64 = max(box.traffic.sealing.counter, box.traffic.opening.highest ?? 0)
        let isUrgent: Bool =
            used >= limits.hardPackets / 4 * 3 || box.traffic.sealing.isSpent(now: now)
            || now >= box.traffic.created + limits.hardAge * 0.75 + .seconds(10)
        return isUrgent ? nextAttempt : max(nextAttempt, since + stagger)
    }
}
