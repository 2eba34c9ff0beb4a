internal import MeshCrypto
internal import MeshWire

/// One identity we share a room with, or are about to: its keys and its lanes.
///
/// Among many peers few have anything to do at a time: a change unsettles a peer, and until then it is
/// looked at when it is ``due``.
final class Peer {
    /// The bytes per second that a relay forwards for one sender.
    static let relayRate: Double = 2_500_000

    static let unconfirmedLimit: Int = 3

    let nodeID: NodeID
    /// Which of the peer's lives the connection belongs to.
    var incarnation: UInt64
    /// The lanes; they outlive keys and, within the grace, silence.
    var connection: Connection { didSet { isSettled = false } }
    /// Whether `connected` was reported.
    var isConnected = false
    /// Whether the peer may still hold a connection of this life that ended here: then nothing it
    /// sends counts before it has shown that it began anew, too.
    var isGated = false
    /// Carries data.
    var current: PairKeys? { didSet { isSettled = false } }
    /// The keys before; they open, and seal acknowledgments.
    var previous: PairKeys? { didSet { isSettled = false } }
    /// The pairs we answered whose initiator has not shown that it has the keys, oldest first.
    ///
    /// It may have dialed several addresses at once, and uses whichever answer reaches it first.
    var unconfirmed: [PairKeys] = [] { didSet { isSettled = false } }
    var paths: PathManager { didSet { isSettled = false } }
    /// The bytes that may be relayed for the peer.
    var relayBudget: TokenBucket
    /// When an authenticated packet came last.
    var lastHeard: Instant { didSet { isSettled = false } }
    /// The handshake of ours under way.
    var renewal: DialID? { didSet { isSettled = false } }
    /// No handshake of our own to this peer starts earlier.
    var nextAttempt: Instant { didSet { isSettled = false } }
    /// Since when the current key asks to be replaced.
    var rekeyWanted: Instant?
    /// Whether the silence is longer than the idle time-out.
    var isAway = false
    /// Whether the peer let us in by link or code, and so may send a GRANT.
    var mayGrant = false
    /// The GRANT taken from this peer.
    var grant: [UInt8]?
    /// The next number space.
    var nextSpace: UInt32 = 0
    /// Handshakes from the peer's address that no flood of others can starve.
    var handshakes: TokenBucket
    /// When a timer of the peer's rings next, as of the last time it was settled.
    private(set) var due = Instant.distantFuture
    /// Whether nothing changed since ``due`` was worked out.
    private(set) var isSettled = false

    init(
        nodeID: NodeID,
        incarnation: UInt64,
        connection: Connection,
        path: NetworkPath,
        handshakes: TokenBucket,
        now: Instant
    ) {
        self.nodeID = nodeID
        self.incarnation = incarnation
        self.connection = connection
        paths = PathManager(path, now: now)
        relayBudget = TokenBucket(perSecond: Self.relayRate, burst: 250_000, now: now)
        self.handshakes = handshakes
        lastHeard = now
        nextAttempt = now
    }

    /// Where packets to the peer go.
    var address: SocketAddress { paths.current.remote }
    var isDirect: Bool { isConnected && address.relayed == nil }

    /// Whether there may be something to do for the peer.
    func isDue(at now: Instant) -> Bool { !isSettled || due <= now }

    /// Nothing is left to do before `due`, unless something changes.
    func settle(until due: Instant?) {
        self.due = due ?? .distantFuture
        isSettled = true
    }

    /// Something that the peer does not own, but depends on, changed.
    func unsettle() { isSettled = false }

    /// The keys that are held.
    var allKeys: [PairKeys] { unconfirmed + [current, previous].compactMap(\.self) }

    /// A number space for the keys of a new handshake.
    func takeSpace() -> UInt32 {
        defer { nextSpace &+= 1 }
        return nextSpace
    }
}
