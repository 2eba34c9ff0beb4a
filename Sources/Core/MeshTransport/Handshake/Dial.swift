internal import MeshCrypto
internal import MeshWire

/// A handshake that this side began.
final class Dial {
    /// What the dial waits for.
    enum Phase {
        /// The RETRY that answers HELLO.
        case hello
        /// HS2.
        case first
        /// The responder's AUTH.
        case third
        /// The Join entry of a member that has proved itself.
        case held(Proven, until: Instant)
    }

    /// A responder whose AUTH verified.
    struct Proven {
        var proof: Authentication
        /// The content of the packet that carried it.
        var content: [UInt8]
        var number: UInt64
    }

    let id: DialID
    /// Whether the owner asked, and hears of the end.
    let isAsked: Bool
    /// The connected peer whose keys are replaced, or that is looked for.
    let renewal: NodeID?
    /// Whom the responder must prove to be.
    let expected: NodeID?
    let mode: HandshakeMode
    let code: InviteCode?
    /// Its local address is known once the responder has answered.
    var path: NetworkPath
    var address: SocketAddress { path.remote }
    /// Whether only a beacon names the address, so that the amplification limit applies.
    var isLimited: Bool = false
    /// Whether the first transmission is left out, so that another dial gets a head start.
    var isDelayed: Bool = false
    /// Our index; the same after a RETRY.
    let index: UInt32
    let clientNonce: ClientNonce
    let started: Instant
    /// What the handshake rests on; in code mode known when a RETRY has named the invite.
    var keys: ModeKeys?
    /// The invite that the beacon named.
    let invite: InviteID?
    var phase: Phase
    /// The attempt whose HS1 is out.
    var attempt: Attempt?
    /// The keys behind HS3.
    var traffic: KeyBox?
    /// When HS3 was first sent; an AUTH shows that its process ran after that.
    var thirdSent: Instant = .zero
    /// What the responder's AUTH must fit.
    var proof: Authentication.Proof?
    /// The message sent last, sent again until something answers.
    var bytes: [UInt8] = []
    var resend: ResendTimer
    /// RETRY messages followed.
    var retries = 0

    private static let guestResendInterval: Duration = .milliseconds(500)

    /// Creates a dial by `keys`, or else by `code`.
    init(
        _ id: DialID,
        isAsked: Bool,
        to address: SocketAddress,
        peer: (expected: NodeID?, renewal: NodeID?) = (nil, nil),
        keys: ModeKeys? = nil,
        code: (code: InviteCode, invite: InviteID?)? = nil,
        context: EndpointContext,
        now: Instant
    ) {
        (self.id, self.isAsked, self.keys, started) = (id, isAsked, keys, now)
        (expected, renewal) = peer
        (self.code, invite) = (code?.code, code?.invite)
        (mode, phase) = (keys?.mode ?? .code, keys == nil ? .hello : .first)
        path = NetworkPath(address)
        index = context.indices.unused(from: &context.secrets)
        clientNonce = context.secrets.identifier()
        resend = context.resendTimer(now: now)
        // A member dials again at the next beacon, but a guest dials each address only once.
        if mode != .member { resend = resend.repeating(every: Self.guestResendInterval) }
    }

    /// Whether the responder has replied at all.
    var isAnswered: Bool {
        switch phase {
        case .hello: false
        case .first: retries > 0 || mode == .code
        case .third, .held: true
        }
    }

    /// The failure to report if no reply comes.
    var timeoutFailure: JoinFailure {
        switch phase {
        case .hello: invite == nil ? .unreachable : .notFound
        case .first: mode == .code ? .notFound : .unreachable
        case .third, .held: .unconfirmed
        }
    }

    /// Whether it dials, as a member, the node that is at `source`.
    func reaches(_ node: NodeID, at source: SocketAddress) -> Bool {
        mode == .member && (expected == node || expected == nil && address == source)
    }

    /// Whether both dials try to reach one responder by the same right.
    func isSibling(of other: Dial) -> Bool {
        guard self !== other, mode == other.mode, expected == other.expected else { return false }
        return mode == .member
            ? expected != nil || address == other.address : keys?.invite == other.keys?.invite
    }

    /// When to look at the dial again.
    var deadline: Instant {
        if case .held(_, let until) = phase { return until }
        return resend.deadline
    }
}

/// One Noise attempt of a dial; a class, so that an optional one can be borrowed.
final class Attempt {
    let handshake: InitiatorHandshake

    init(_ handshake: consuming InitiatorHandshake) {
        self.handshake = handshake
    }
}

/// Traffic keys with one owner that may hand them on; a class for the same reason.
final class KeyBox {
    var traffic: TrafficKeys

    init(_ traffic: consuming TrafficKeys) {
        self.traffic = traffic
    }

    /// Appends a datagram and returns its packet number, unless the keys are spent.
    @inline(__always)
    func seal(_ plaintext: RawSpan, into buffer: inout [UInt8], now: Instant) -> UInt64? {
        let index: UInt32 = traffic.remoteIndex
        return try? traffic.sealing.seal(plaintext, to: index, into: &buffer, now: now)
    }
}

/// A handshake that this side answered, before its initiator has proved itself.
final class HalfOpen {
    let handshake: ResponderHandshake
    let source: NetworkPath
    /// The mac1 of its HS1: the same again is answered by the same HS2.
    let firstMAC: [UInt8]
    /// When its HS1 came last.
    var touched: Instant
    /// Whether its HS1 came with a cookie, which a replay from another address cannot.
    var hasCookie: Bool = false
    /// An HS3 that verified, of a process not in the roster yet, or whose use is not stored yet.
    var held: (third: LaterMessage, mac: [UInt8], until: Instant)?

    init(
        _ handshake: consuming ResponderHandshake,
        source: NetworkPath,
        firstMAC: [UInt8],
        now: Instant
    ) {
        self.handshake = handshake
        self.source = source
        self.firstMAC = firstMAC
        touched = now
    }
}
