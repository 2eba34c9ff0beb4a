import MeshCrypto
import MeshWire

/// This node's open invitations, which end by use, by time or by wrong guesses.
///
/// The answer to a guest can be lost, so a used invitation stays reserved for that guest's key.
///
/// The owner stores the lasting ones after each change. Their guests wait until their use is on disk, so
/// that a crash cannot give it back.
struct Invitations {
    /// In the order in which they were opened.
    private(set) var open: [Invite] = []
    /// Counts the changes of the lasting invitations.
    private(set) var revision: Int = 0
    private var storedRevision: Int = 0
    private let context: EndpointContext
    /// The invitations that ended since the last ``takeEnded()``.
    private var ended: [Invite] = []
    private(set) var isCutOff: Bool = false

    init(_ context: EndpointContext) { self.context = context }

    var deadline: Instant? { open.lazy.map(\.expires).min() }

    /// The invitations that guests can use now.
    var answered: [Invite] { open.filter { !$0.isSuspended } }

    /// Suspends the lasting and reusable invitations when the node is cut off, and resumes them afterward.
    ///
    /// A removed member may know these, and the node would not hear of its removal. One that is opened
    /// meanwhile is a new decision, and works.
    mutating func setCutOff(_ isCutOff: Bool) {
        assert(isCutOff != self.isCutOff)
        self.isCutOff = isCutOff
        for index in open.indices {
            let isShared: Bool = open[index].isLasting || open[index].link.isSingleUse != true
            open[index].isSuspended = isCutOff && isShared
        }
    }

    /// Returns the invitations that have ended, whose handshakes must end too.
    mutating func takeEnded() -> [Invite] { exchange(&ended, with: []) }

    mutating func add(
        uses: Int,
        lifetime: Duration?,
        isLasting: Bool,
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
        var invite: Invite = makeInvite(
            slot: slot,
            secret: nil,
            isSingleUse: uses == 1,
            uses: uses,
            expires: now + (lifetime ?? context.configuration.inviteLife),
            now: now
        )
        invite.isLasting = isLasting
        open.append(invite)
        noteChange(of: invite)
        return invite.summary
    }

    /// Opens the link of an earlier process again.
    mutating func restore(_ link: LastingLink, now: Instant) {
        guard open.count < context.configuration.invitesMaximum,
            !open.contains(where: { $0.slot == link.slot })
        else { return }
        var invite: Invite = makeInvite(
            slot: link.slot,
            secret: link.secret,
            isSingleUse: link.isSingleUse,
            uses: link.usesLeft,
            expires: link.expires,
            now: now
        )
        invite.isLasting = true
        invite.hasCode = false
        invite.isSuspended = isCutOff
        invite.reserved = link.reserved.map { Invite.Reservation(guest: $0, stage: .restored) }
        open.append(invite)
    }

    private func makeInvite(
        slot: UInt8,
        secret: Secret?,
        isSingleUse: Bool,
        uses: Int,
        expires: Instant,
        now: Instant
    ) -> Invite {
        let code: InviteCode = InviteCode(slot: slot, from: &context.secrets)
        let link: InviteLink = InviteLink(
            secret: secret ?? context.secrets.secret(),
            isSingleUse: isSingleUse ? true : nil,
            inviter: context.nodeID,
            addresses: []
        )
        return Invite(
            code: code,
            link: link,
            codeKeys: .code(invite: context.secrets.identifier(), slot: slot),
            linkKeys: .link(link.secret),
            expires: expires,
            usesLeft: uses,
            nextTry: now
        )
    }

    var lastingLinks: [LastingLink] {
        open.filter(\.isLasting).map {
            LastingLink(
                slot: $0.slot,
                secret: $0.link.secret,
                isSingleUse: $0.link.isSingleUse == true,
                expires: $0.expires,
                usesLeft: $0.usesLeft,
                reserved: $0.reserved.map(\.guest)
            )
        }
    }

    mutating func didStore(revision stored: Int) {
        assert(stored <= revision)
        storedRevision = max(storedRevision, stored)
    }

    /// Ends the invitation in `slot`, or else all; only that of a lasting one causes an event.
    mutating func close(slot: UInt8?) {
        let closed: [Invite] = open.filter { slot ?? $0.slot == $0.slot }
        ended += closed
        open.removeAll { slot ?? $0.slot == $0.slot }
        if let lasting = closed.first(where: \.isLasting) { noteChange(of: lasting) }
    }

    mutating func expire(now: Instant) {
        for invite in open where invite.expires <= now { burn(invite.slot, .expired) }
    }

    /// Returns the invitation to which a handshake's keys belong.
    func invite(of keys: ModeKeys) -> Invite? { open.first { $0.owns(keys) } }

    /// Counts a guest, and returns whether it may be let in yet.
    mutating func reserve(_ keys: ModeKeys, for guest: NodeID) -> Bool {
        guard let index = open.firstIndex(where: { $0.owns(keys) }) else { return true }
        if let known = open[index].reserved.first(where: { $0.guest == guest }) {
            return known.revision <= storedRevision
        }
        assert(!open[index].isUsedUp)
        open[index].usesLeft -= 1
        noteChange(of: open[index])
        let needed: Int = open[index].isLasting ? revision : 0
        open[index].reserved =
            open[index].reserved.suffix(Limits.members - 1)
            + [Invite.Reservation(guest: guest, stage: .counted, revision: needed)]
        return needed <= storedRevision
    }

    /// Lets in a guest that has a reservation, before anything confirms the handshake to it.
    mutating func admit(_ guest: NodeID, with keys: ModeKeys) {
        guard let (index, place) = reservation(of: guest, with: keys),
            open[index].reserved[place].stage != .admitted
        else { return }
        open[index].reserved[place].stage = .admitted
        context.events.append(.inviteUsed(slot: open[index].slot, by: guest))
        if !context.configuration.reservesInvites { confirm(guest) }
    }

    /// Gives back the use of a guest that is refused, unless it was let in before.
    mutating func refund(_ guest: NodeID, with keys: ModeKeys) {
        guard let (index, place) = reservation(of: guest, with: keys),
            open[index].reserved[place].stage == .counted
        else { return }
        open[index].reserved.remove(at: place)
        open[index].usesLeft += 1
        noteChange(of: open[index])
    }

    /// Ends a guest's reservations, and the invitations that nobody can use any more.
    mutating func confirm(_ guest: NodeID) {
        for index in open.indices
        where open[index].reserved.contains(where: { $0.guest == guest }) {
            open[index].reserved.removeAll { $0.guest == guest }
            noteChange(of: open[index])
        }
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

    private func reservation(of guest: NodeID, with keys: ModeKeys) -> (invite: Int, place: Int)? {
        guard let index = open.firstIndex(where: { $0.owns(keys) }) else { return nil }
        return open[index].reserved.firstIndex { $0.guest == guest }.map { (index, $0) }
    }

    private mutating func noteChange(of invite: Invite) {
        guard invite.isLasting else { return }
        revision += 1
        context.events.append(.lastingLinksChanged)
    }

    private mutating func burn(_ slot: UInt8, _ reason: BurnReason) {
        if open.contains(where: { $0.slot == slot && !$0.isUsedUp }) {
            context.events.append(.inviteBurned(slot: slot, reason: reason))
        }
        close(slot: slot)
    }
}
