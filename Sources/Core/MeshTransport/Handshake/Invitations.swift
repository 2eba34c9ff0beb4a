import MeshCrypto
import MeshWire

/// This node's open invitations, which end by use, by time or by wrong guesses.
///
/// The answer to a guest can be lost, so a used invitation stays reserved for that guest's key.
struct Invitations {
    /// In the order in which they were opened.
    private(set) var open: [Invite] = []
    private let context: EndpointContext
    /// The invitations that ended since the last ``takeEnded()``.
    private var ended: [Invite] = []

    init(_ context: EndpointContext) { self.context = context }

    var deadline: Instant? { open.lazy.map(\.expires).min() }

    /// Returns the invitations that have ended, whose handshakes must end too.
    mutating func takeEnded() -> [Invite] { exchange(&ended, with: []) }

    mutating func add(
        uses: Int,
        lifetime: Duration?,
        now: Instant
    ) throws(InviteError) -> OpenInvite {
        guard context.admission.room != nil else { throw .noRoom }
        expire(now: now)
        let limit: Int = context.configuration.invitesMaximum
        if open.count >= limit, let used = open.first(where: \.isUsedUp) { close(slot: used.slot) }
        guard open.count < limit else { throw .tooMany(limit: limit) }
        assert(limit < 100, "a slot must be free")
        var slot: UInt8
        repeat {
            slot = UInt8(context.secrets.word() % 100)
        } while open.contains { $0.slot == slot }
        let code = InviteCode(slot: slot, from: &context.secrets)
        let link = InviteLink(
            secret: context.secrets.secret(),
            isSingleUse: uses == 1 ? true : nil,
            inviter: context.nodeID,
            addresses: []
        )
        let invite = Invite(
            code: code,
            link: link,
            codeKeys: .code(invite: context.secrets.identifier(), slot: slot),
            linkKeys: .link(link.secret),
            expires: now + (lifetime ?? context.configuration.inviteLife),
            usesLeft: uses,
            nextTry: now
        )
        open.append(invite)
        return invite.summary
    }

    /// Ends the invitation in `slot`, or else all, without events.
    mutating func close(slot: UInt8?) {
        ended += open.filter { slot ?? $0.slot == $0.slot }
        open.removeAll { slot ?? $0.slot == $0.slot }
    }

    mutating func expire(now: Instant) {
        for invite in open where invite.expires <= now { burn(invite.slot, .expired) }
    }

    /// Returns the invitation to which a handshake's keys belong.
    func invite(of keys: ModeKeys) -> Invite? { open.first { $0.owns(keys) } }

    /// Counts a guest, before anything confirms the handshake to it.
    mutating func use(_ keys: ModeKeys, by guest: NodeID) {
        guard let index = open.firstIndex(where: { $0.owns(keys) }) else { return }
        guard !open[index].reserved.contains(guest) else { return }
        open[index].usesLeft -= 1
        context.events.append(.inviteUsed(slot: open[index].slot, by: guest))
        open[index].reserved = open[index].reserved.suffix(Limits.members - 1) + [guest]
        if !context.configuration.reservesInvites { confirm(guest) }
    }

    /// Ends a guest's reservations, and the invitations that nobody can use any more.
    mutating func confirm(_ guest: NodeID) {
        for index in open.indices { open[index].reserved.removeAll { $0 == guest } }
        for invite in open where invite.isUsedUp && invite.reserved.isEmpty {
            close(slot: invite.slot)
        }
    }

    /// Counts a well-formed confirmation of a wrong code.
    mutating func countGuess(of keys: ModeKeys, from source: SocketAddress, now: Instant) {
        guard let index = open.firstIndex(where: { $0.owns(keys) }) else { return }
        context.statistics.guesses += 1
        context.events.append(.wrongGuess(slot: keys.slot, from: source))
        open[index].guesses += 1
        open[index].nextTry = now + context.configuration.guessSpacing
        if open[index].guesses >= context.configuration.guessesMaximum { burn(keys.slot, .guesses) }
    }

    private mutating func burn(_ slot: UInt8, _ reason: BurnReason) {
        if open.contains(where: { $0.slot == slot && !$0.isUsedUp }) {
            context.events.append(.inviteBurned(slot: slot, reason: reason))
        }
        close(slot: slot)
    }
}
