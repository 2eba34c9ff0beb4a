internal import MeshCrypto
internal import MeshWire

/// One identity we share a room with, or are about to: its keys and its lanes.
///
/// Among many peers few have anything to do at a time: a peer is looked at only when it is ``due``.
final class Peer {
    /// The bytes per second that a relay forwards for one sender.
    static let relayRate: Double = 2_500_000

    static let unconfirmedLimit: Int = 3

    let nodeID: NodeID
    /// Which of the peer's lives the connection belongs to.
    var incarnation: UInt64
    /// The lanes; they outlive keys and, within the grace, silence.
    var connection: Connection { didSet { due = Self.immediately } }
    /// Whether `connected` was reported.
    var isConnected = false { didSet { invalidateTimers() } }
    /// Whether the peer may still hold a connection of this life that ended here: then nothing it
    /// sends counts before it has shown that it began anew, too.
    var isGated = false { didSet { invalidateTimers() } }
    /// Carries data.
    var current: PairKeys? { didSet { invalidateTimers() } }
    /// The keys before; they open, and seal acknowledgments.
    var previous: PairKeys? { didSet { invalidateTimers() } }
    /// The pairs we answered whose initiator has not shown that it has the keys, oldest first.
    ///
    /// It may have dialed several addresses at once, and uses whichever answer reaches it first.
    var unconfirmed: [PairKeys] = [] { didSet { invalidateTimers() } }
    var paths: PathManager { didSet { due = Self.immediately } }
    /// The bytes that may be relayed for the peer.
    var relayBudget: TokenBucket
    /// When an authenticated packet came last.
    var lastHeard: Instant { didSet { due = Self.immediately } }
    /// The handshake of ours under way.
    var renewal: DialID? { didSet { invalidateTimers() } }
    /// No handshake of our own to this peer starts earlier.
    var nextAttempt: Instant { didSet { invalidateTimers() } }
    /// Since when the current key asks to be replaced.
    var rekeyWanted: Instant?
    /// Whether the silence is longer than the idle time-out.
    var isAway = false { didSet { invalidateTimers() } }
    /// Whether the peer let us in by link or code, and so may send a GRANT.
    var mayGrant = false
    /// The GRANT taken from this peer.
    var grant: [UInt8]?
    /// The next number space.
    var nextSpace: UInt32 = 0
    /// Handshakes from the peer's address that no flood of others can starve.
    var handshakes: TokenBucket
    /// When the peer has work next; any change makes that now.
    var due: Instant = immediately
    /// When its keys or its silence need attention next, at the earliest; traffic leaves this valid.
    var maintenanceDue: Instant = immediately

    private static var immediately: Instant { Instant(nanoseconds: .min) }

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

    /// Discards both cached deadlines, after a change of keys or of the connection's phase.
    func invalidateTimers() { (due, maintenanceDue) = (Self.immediately, Self.immediately) }

    /// The keys that are held.
    var allKeys: [PairKeys] { unconfirmed + [current, previous].compactMap(\.self) }

    /// A number space for the keys of a new handshake.
    func takeSpace() -> UInt32 {
        defer { nextSpace &+= 1 }
        return nextSpace
    }
}

extension Array<Peer> {
    /// Visits the peers that have work, and returns when the first of all is due afterwards.
    @inline(__always)
    @discardableResult
    func forEachDue(at now: Instant, _ body: (Peer) -> Void) -> Instant? {
        // A span does not retain the peers that it skips.
        let peers: Span<Peer> = span
        var first: Instant = Instant(nanoseconds: .max)
        for index in peers.indices {
            if peers[index].due <= now { body(peers[index]) }
            first = Swift.min(first, peers[index].due)
        }
        return isEmpty ? nil : first
    }
}
