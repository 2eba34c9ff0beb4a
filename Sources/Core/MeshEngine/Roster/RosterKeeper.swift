import MeshConsensus
import MeshCrypto
import MeshMessaging
import MeshTransport
import MeshWire

/// Keeps one room's roster: admits and removes keys, replaces the secret, and tells the endpoint.
///
/// Every change goes through `install`, so these invariants hold after each call:
///
/// - The endpoint admits exactly the roster's members, and has no connection to a revoked key.
/// - The secret is newer than every removal, because each merge that can add one also rotates.
/// - Removals only accumulate, because a roster is never replaced, only merged into.
struct RosterKeeper {
    /// What the engine has to do, in this order.
    enum Action {
        case emit(Event)
        case broadcast(RosterMessage)
        /// Seal and open beacons with this secret.
        case startDiscovery(RoomSecret)
        case lockSecrets([Secret])
        /// Apply the roster to the view, and store it soon.
        case didChange
        case store
        /// Stop dialing these removed keys.
        case forget(Set<NodeID>)
        /// This node was removed.
        case exit
    }

    /// A removal that may wait for its target to leave, because the room has no quorum without it.
    private struct PendingRemoval {
        let request: RequestID
        let target: NodeID
        let update: RosterUpdate
        var deadline: Instant
        /// Whether a person has declared this side the primary one meanwhile.
        var isAdopted: Bool = false
    }

    /// `nil` until a guest has received it.
    private(set) var roster: Roster?

    private let process: ProcessID
    private let identity: Identity
    private let room: RoomID
    private let limits: RetentionLimits
    /// Returns the keys that the room's state lists, whose certificates are not pruned.
    private let keysInUse: () -> Set<NodeID>
    private var exchange: RosterExchange = RosterExchange()
    private var voidCertificates: VoidCertificates = VoidCertificates()
    /// Whom the last invitation in each slot admits.
    private var invitations: [UInt8: GuestKind] = [:]
    /// The stored invitations, until the node has looked for members that know of a later removal.
    private var dormant: [LastingInvites.Entry] = []
    private var removal: PendingRemoval?

    init(
        of process: ProcessID,
        identity: Identity,
        room: RoomID,
        limits: RetentionLimits,
        keysInUse: @escaping () -> Set<NodeID>
    ) {
        self.process = process
        self.identity = identity
        self.room = room
        self.limits = limits
        self.keysInUse = keysInUse
    }

    /// Whether this node has signed its departure.
    var hasResigned: Bool { roster?.departed.contains(process.nodeID) == true }
    /// Whether the roster lists this node only as a temporary member, although its process is not one.
    var needsTemporaryProcess: Bool {
        guard let roster, process.kind != .temporary else { return false }
        return roster.members.contains(process.nodeID)
            && !roster.permanentMembers.contains(process.nodeID)
    }
    var pendingRemoval: RequestID? { removal?.request }
    var removalTarget: NodeID? { removal?.target }
    var deadline: Instant? { removal?.deadline }

    /// Takes a new or stored roster; a founder, or any node in an open room, certifies itself.
    mutating func start(
        with first: Roster,
        secrets: inout any SecretSource,
        endpoint: inout Endpoint,
        now: Instant
    ) -> [Action] {
        assert(roster == nil, "a room starts once")
        var next: Roster = first
        if !next.departed.contains(process.nodeID) {
            next.admit(
                process.nodeID,
                as: process.kind == .temporary ? .guest : .member,
                by: identity
            )
        }
        next.rotateIfDue(using: &secrets)
        return install(next, endpoint: &endpoint, now: now)
    }

    // MARK: Admission

    mutating func noteInvitation(slot: UInt8, for guests: GuestKind) { invitations[slot] = guests }

    /// Takes the invitations that an earlier process has stored with the present secret.
    mutating func recover(_ stored: [LastingInvites.Entry]) { dormant = stored }

    /// Opens the stored invitations, and returns whether there were any.
    mutating func reopenInvitations(endpoint: inout Endpoint, now: Instant) -> Bool {
        guard !dormant.isEmpty, let roster else { return false }
        for var entry in dormant {
            entry.link.reserved.removeAll(where: roster.departed.contains)
            invitations[entry.link.slot] = entry.guests
            endpoint.restore(entry.link, now: now)
        }
        dormant = []
        return true
    }

    mutating func closeDormantInvitations(slot: UInt8?) {
        dormant.removeAll { slot ?? $0.link.slot == $0.link.slot }
    }

    func lastingInvites(of endpoint: borrowing Endpoint) -> LastingInvites? {
        guard let roster else { return nil }
        let (links, revision): ([LastingLink], Int) = endpoint.lastingLinks
        let open: [LastingInvites.Entry] = links.map {
            LastingInvites.Entry(link: $0, guests: invitations[$0.slot] ?? .member)
        }
        return LastingInvites(secret: roster.secret, entries: dormant + open, revision: revision)
    }

    /// Certifies a guest that has used an invitation.
    mutating func admit(
        _ guest: NodeID,
        slot: UInt8,
        endpoint: inout Endpoint,
        now: Instant
    ) -> [Action] {
        guard var next = roster else { return [] }
        let incarnation: UInt64? = endpoint.incarnation(of: guest)
        let kind: Certificate.Kind =
            switch (invitations[slot], incarnation.map(ProcessKind.init(incarnation:))) {
            case (.program, .temporary): .program
            case (.temporary, _), (_, .temporary): .guest
            default: .member
            }
        let certificate: Certificate? = next.admit(
            guest,
            as: kind,
            by: identity,
            renews: kind == .member,
            salt: kind == .member ? UInt8(truncatingIfNeeded: incarnation ?? 0) : 0,
            within: limits
        )
        guard let certificate else { return [] }
        return announce([certificate], in: next, endpoint: &endpoint, now: now) + [.store]
    }

    /// The certificates that this node shows to a member which has missed its admission.
    var introduction: [[UInt8]]? {
        guard let roster, !roster.isOpen else { return nil }
        return roster.chain(of: process.nodeID).filter { $0.parent != .zero }.map(\.encoded)
    }

    /// Takes a certificate from a node that could not connect without it.
    mutating func receive(
        introduction bytes: [UInt8],
        endpoint: inout Endpoint,
        now: Instant
    ) -> [Action] {
        var reader: ByteReader = ByteReader(bytes.raw)
        guard var next = roster, let certificate = try? Certificate(reading: &reader) else {
            return []
        }
        if next.accept(introduction: certificate) {
            return announce([certificate], in: next, endpoint: &endpoint, now: now) + [.store]
        }
        if voidCertificates.insert(certificate, voidedBy: next) {
            updateAdmission(with: next, endpoint: &endpoint, now: now)
        }
        return []
    }

    // MARK: Exchange

    /// Returns whether a peer has applied every removal, so that it passes nothing on to a removed key.
    func isCurrent(_ peer: NodeID) -> Bool {
        guard let roster else { return false }
        return exchange.isCurrent(peer, with: roster)
    }

    /// Sends the roster to a new guest, and to any peer once there are removals that it could lack.
    func didConnect(_ peer: NodeID, isGuest: Bool, endpoint: inout Endpoint, now: Instant) {
        guard let roster, isGuest || roster.removalDigest != .zero else { return }
        RosterExchange.send(.update(roster.whole), to: [peer], endpoint: &endpoint, now: now)
    }

    mutating func didDisconnect(_ peer: NodeID) { exchange.forget(peer) }

    mutating func receive(
        digest: [UInt8],
        from peer: NodeID,
        endpoint: inout Endpoint,
        now: Instant
    ) {
        guard let roster else { return }
        exchange.receive(digest: digest, from: peer, roster: roster, endpoint: &endpoint, now: now)
    }

    /// Merges a peer's update; a guest takes its first roster only if that lets it in.
    mutating func receive(
        _ update: RosterUpdate,
        from peer: NodeID,
        secrets: inout any SecretSource,
        endpoint: inout Endpoint,
        now: Instant
    ) -> [Action] {
        guard update.secret.room == room else { return [] }
        var next: Roster = roster ?? Roster(update)
        guard roster != nil || next.isOpen || next.members.contains(process.nodeID) else {
            return []
        }
        next.merge(update)
        next.rotateIfDue(using: &secrets)
        exchange.note(update, from: peer, roster: next)
        return install(next, endpoint: &endpoint, now: now)
    }

    // MARK: Leaving and removal

    /// Takes this node off the roster, as the first step of leaving for good.
    mutating func resign(endpoint: inout Endpoint, now: Instant) -> [Action] {
        guard var next = roster else { return [] }
        let departures: [Certificate] = next.resign(identity)
        guard !departures.isEmpty else { return [] }
        // This node can no longer certify a guest.
        endpoint.closeInvites(now: now)
        return announce(departures, in: next, endpoint: &endpoint, now: now)
    }

    func mayRemove(_ target: NodeID) -> Bool {
        guard let roster, removal == nil, target != process.nodeID else { return false }
        return roster.serials[target] != nil || roster.isOpen
    }

    /// Prepares a removal, and asks its target to leave first if the room `needsItsVote` to go on.
    mutating func beginRemoval(
        of target: NodeID,
        request: RequestID,
        needsItsVote: Bool,
        present: [ProcessID],
        endpoint: inout Endpoint,
        now: Instant
    ) -> [Action] {
        assert(mayRemove(target))
        guard var listed = roster else { return [] }
        var actions: [Action] = []
        if listed.isOpen {
            // The removal closes the roster, and the members' own certificates may still be on their way.
            for member in present where member.kind != .temporary {
                listed.admit(member.nodeID, as: .member, by: identity)
            }
            actions = install(listed, endpoint: &endpoint, now: now)
        }
        // A pause of either node inflates the timeout, and so can a target that delays its
        // acknowledgments. The limit keeps them from postponing the removal.
        let roundTrip: Duration = endpoint.roundTripTimeout(to: target) ?? .zero
        let wait: Duration = min(.milliseconds(1500) + roundTrip * 4, .seconds(8))
        removal = PendingRemoval(
            request: request,
            target: target,
            update: listed.removal(of: target, by: process.nodeID),
            deadline: needsItsVote ? now + wait : now
        )
        if needsItsVote {
            RosterExchange.send(.dismissal, to: [target], endpoint: &endpoint, now: now)
        }
        return actions
    }

    /// Ends a removal's wait, because this side now decides alone.
    mutating func didAdoptPrimary(now: Instant) {
        removal?.deadline = now
        removal?.isAdopted = true
    }

    /// Carries out the removal once its target has gone or its time is up.
    mutating func advanceRemoval(
        isConnected: Bool,
        mayHaveMajority: Bool,
        secrets: inout any SecretSource,
        endpoint: inout Endpoint,
        now: Instant
    ) -> [Action] {
        guard let due = removal, due.deadline <= now || !isConnected, var next = roster else {
            return []
        }
        removal = nil
        // A target that has not left is out of reach, and may have the majority.
        guard !isConnected || due.isAdopted || !mayHaveMajority else {
            return [.emit(.removed(due.request, isDone: false))]
        }
        next.merge(due.update)
        next.rotateIfDue(using: &secrets)
        let answer: Event = .removed(due.request, isDone: next.revoked.contains(due.target))
        return install(next, endpoint: &endpoint, now: now) + [.emit(answer)]
    }

    // MARK: Installing

    private mutating func announce(
        _ certificates: [Certificate],
        in next: Roster,
        endpoint: inout Endpoint,
        now: Instant
    ) -> [Action] {
        install(next, endpoint: &endpoint, now: now)
            + [.broadcast(.update(next.update(with: certificates)))]
    }

    private mutating func install(_ new: Roster, endpoint: inout Endpoint, now: Instant) -> [Action]
    {
        assert(!new.isRotationDue, "a removed key must not know the secret")
        assert(new.removals.count >= roster?.removals.count ?? 0, "a removal is never undone")
        var next: Roster = new
        next.prune(keeping: keysInUse(), within: limits)
        let former: Roster? = roster
        roster = next
        guard next.digest != former?.digest else { return [] }
        if next.secret.generation != former?.secret.generation { dormant = [] }
        let isRotated: Bool = next.secret.generation != next.firstSecret.generation
        endpoint.setRoom(next.secret, fallback: isRotated ? next.firstSecret : nil, now: now)
        updateAdmission(with: next, endpoint: &endpoint, now: now)
        for node in next.departed.subtracting(former?.departed ?? []).sorted() {
            endpoint.confirmGuest(node, now: now)
        }
        var actions: [Action] = [.didChange]
        if former == nil { actions.append(.startDiscovery(next.firstSecret)) }
        guard
            next.secret.generation != former?.secret.generation
                || next.removalDigest != former?.removalDigest
        else { return actions }
        actions.append(.lockSecrets([next.secret.secret, next.firstSecret.secret]))
        return actions + enforceRemovals(of: next, after: former, endpoint: &endpoint, now: now)
    }

    private func enforceRemovals(
        of next: Roster,
        after former: Roster?,
        endpoint: inout Endpoint,
        now: Instant
    ) -> [Action] {
        guard next.removalDigest != .zero else { return [] }
        let audits: [Action] = next.removals.filter { removal in
            former?.removals.contains { $0.target == removal.target } == false
        }.map { .emit(.audit(.removed($0.target.subject, by: $0.author))) }
        guard !next.revoked.contains(process.nodeID) else { return audits + [.exit] }
        for node in next.revoked.sorted() {
            endpoint.close(node, reason: .evicted, now: now)
        }
        return audits + [.broadcast(.update(next.whole)), .forget(next.revoked), .store]
    }

    /// Tells the endpoint which keys may connect, and what to answer those that are out of the room.
    private func updateAdmission(with roster: Roster, endpoint: inout Endpoint, now: Instant) {
        endpoint.setRoster(
            roster.members,
            revoked: voidCertificates.revocations(with: roster),
            credential: roster.chain(of: process.nodeID).last.map {
                Credential(serial: $0.serial, fingerprint: $0.fingerprint)
            },
            isOpen: roster.isOpen,
            now: now
        )
    }
}
