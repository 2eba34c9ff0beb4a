internal import MeshCrypto
internal import MeshWire

/// The keys of one finished handshake, and what the driver knows of them.
final class PairKeys {
    /// The packet number from which the next one is skipped.
    var nextSkip: UInt64 = 256
    let box: KeyBox
    /// Who the peer proved to be.
    let peer: NodeID
    /// Which of its lives.
    let incarnation: UInt64
    /// By which right the handshake went.
    let mode: HandshakeMode
    /// Which end of the handshake we were.
    let role: HandshakeRole
    /// Where the handshake took place.
    let path: NetworkPath
    /// The connection's number space that these keys carry.
    let space: UInt32
    /// Whether the initiator showed that it has the keys (`10-security.md` §5, Confirmed).
    var isConfirmed: Bool
    /// When the pair came up here.
    var established: Instant
    /// When a packet opened last.
    var lastOpened: Instant
    /// When a previous key may be wiped at the earliest.
    var retires: Instant = .distantFuture

    /// The responder's AUTH at the initiator, which may come again; empty at the responder.
    var peerProof: [UInt8] = []
    /// Our own AUTH at the responder, sent until the initiator answers.
    var proof: [UInt8] = []
    /// When our AUTH leaves again.
    var resend: ResendTimer
    /// The mac1 of the HS1 and HS3 that made the keys: late copies of them may come.
    var firstMAC: [UInt8] = []
    var thirdMAC: [UInt8] = []
    /// Why the peer is not taken: sent in the packet that carries our AUTH.
    var refusal: (reason: CloseReason, text: String)?
    /// The dial that the peer's own handshake took the place of, or that led here.
    var dial: DialID?
    /// The peer that holds the keys; `nil` if it was refused, or has let go of them.
    var owner: Peer?
    /// The CLOSE with which the keys answer further packets, after their connection has ended.
    var farewell: (frame: Frame, path: NetworkPath, repeats: Int)?

    /// Takes over the index of a finished handshake.
    init(
        _ box: KeyBox,
        of claim: Authentication,
        owner: Peer?,
        as handshake: (role: HandshakeRole, mode: HandshakeMode),
        on path: NetworkPath,
        context: EndpointContext,
        now: Instant
    ) {
        (self.box, self.owner, self.path) = (box, owner, path)
        (peer, incarnation, space) = (claim.nodeID, claim.incarnation, owner?.takeSpace() ?? 0)
        (role, mode) = handshake
        resend = context.resendTimer(now: now)
        (isConfirmed, established, lastOpened) = (handshake.role == .initiator, now, now)
        context.indices.assign(index, to: .keys(self))
        context.statistics.handshakes += 1
    }

    /// The index by which the peer names these keys.
    var index: UInt32 { box.traffic.localIndex }
}
