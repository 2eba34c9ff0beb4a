import MeshConsensus
import MeshCrypto
import MeshMessaging
import MeshSession
import MeshTransport
package import MeshWire

/// A removal that waits for its target to leave, because the room has no quorum without it.
struct Dismissal: Sendable {
    let request: RequestID
    let target: NodeID
    let removal: RosterUpdate
    var deadline: Instant
    /// Whether a person has declared this side the primary one meanwhile.
    var isAdopted: Bool = false

    /// How long the target has to leave.
    ///
    /// A pause of either node inflates the timeout, and so can a target that delays its
    /// acknowledgments. The limit keeps them from postponing the removal.
    static func gracePeriod(roundTripTimeout: Duration) -> Duration {
        min(.milliseconds(1500) + roundTripTimeout * 4, .seconds(8))
    }
}

// Admits and removes members, and applies the roster to connections and views.
extension Engine {
    private var peers: [NodeID] { links.map(\.process.nodeID) }

    /// Certifies a guest that has used an invitation.
    mutating func admit(_ guest: NodeID, slot: UInt8, now: Instant) {
        guard var next = roster else { return }
        let incarnation: UInt64? = endpoint.incarnation(of: guest)
        let kind: Certificate.Kind =
            incarnation.map(ProcessKind.init(incarnation:)) != .temporary
            ? .member : programSlots.contains(slot) ? .program : .guest
        guard
            let certificate = next.admit(
                guest,
                as: kind,
                by: identity,
                renews: kind == .member,
                salt: kind == .member ? UInt8(truncatingIfNeeded: incarnation ?? 0) : 0,
                within: configuration.retention
            )
        else { return }
        announce([certificate], in: next, now: now)
        recordAddresses()
    }

    /// Sends this node's certificates to a member that has missed its admission.
    mutating func introduceSelf(to address: SocketAddress) {
        guard let roster, !roster.isOpen, address.relayed == nil else { return }
        let chain: [Certificate] = roster.chain(of: process.nodeID).filter { $0.parent != .zero }
        discovery.introduce(chain.map(\.encoded), to: address)
    }

    /// Takes a certificate from a node that could not connect without it.
    mutating func receiveIntroduction(_ bytes: [UInt8], now: Instant) {
        var reader: ByteReader = ByteReader(bytes.raw)
        guard var next = roster, let certificate = try? Certificate(reading: &reader) else {
            return
        }
        if next.accept(introduction: certificate) {
            announce([certificate], in: next, now: now)
            recordAddresses()
        } else if voidCertificates.insert(certificate, voidedBy: next) {
            updateAdmission(with: next, now: now)
        }
    }

    /// Tells the endpoint which keys may connect, and what to answer those that are out of the room.
    private mutating func updateAdmission(with roster: Roster, now: Instant) {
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

    /// Releases the invitation that is reserved for this node.
    ///
    /// An inviter cannot tell that from its view, which may list a guest that has given up.
    mutating func announceArrival(now: Instant) {
        RosterExchange.send([RosterExchange.arrivalType], to: peers, endpoint: &endpoint, now: now)
    }

    /// Takes this node off the roster, as the first step of leaving for good.
    mutating func resign(now: Instant) {
        guard var next = roster else { return }
        let departures: [Certificate] = next.resign(identity)
        guard !departures.isEmpty else { return }
        // This node can no longer certify a guest.
        endpoint.closeInvites(now: now)
        announce(departures, in: next, now: now)
    }

    private mutating func announce(_ certificates: [Certificate], in next: Roster, now: Instant) {
        setRoster(next, now: now)
        let update: [UInt8] = [RosterExchange.updateType] + next.update(with: certificates).encoded
        RosterExchange.send(update, to: peers, endpoint: &endpoint, now: now)
    }

    /// Whether the room follows the majority, and a node may be in another part of it that has that.
    package func mayBeWithMajority(_ node: NodeID) -> Bool {
        let isSuspended: Bool = inspectConsensus { $0.role == .suspended } ?? false
        let isPrimary: Bool = view?.primary == true
        let isHere: Bool = view?.members.contains { $0.process.nodeID == node } == true
        return policy?.isMajority == true && (isSuspended || !isPrimary && !isHere)
    }

    mutating func sendRoster(to peers: [NodeID], now: Instant) {
        guard let roster else { return }
        let update: [UInt8] = [RosterExchange.updateType] + roster.encoded
        RosterExchange.send(update, to: peers, endpoint: &endpoint, now: now)
    }

    mutating func receiveRoster(_ bytes: [UInt8], from peer: NodeID, now: Instant) {
        guard let link = link(peer) else { return }
        if bytes == [RosterExchange.arrivalType] { return endpoint.confirmGuest(peer, now: now) }
        if bytes == [RosterExchange.dismissalType] {
            guard membership.record != nil else { return }
            dismissedBy = peer
            consensus?.leave(now: now)
            return
        }
        guard bytes.first == RosterExchange.updateType,
            let update = try? RosterUpdate(decoding: bytes.raw.extracting(1...))
        else { return }
        if case .searching(var attempt) = membership {
            // It has overtaken the grant.
            attempt.earlyRoster = bytes
            membership = .searching(attempt)
        }
        guard membership.record?.secret.room == update.secret.room else { return }
        let isFirst: Bool = roster == nil
        var next: Roster = roster ?? Roster(update)
        guard !isFirst || next.isOpen || next.members.contains(process.nodeID) else { return }
        next.merge(update)
        setRoster(next, now: now)
        rosterExchange.note(update, from: peer, roster: next)
        if isFirst { joinView(via: link.process, now: now) }
        finishInterruptedDeparture(now: now)
    }

    /// Ends the membership of a node that signed its departure, but stopped before it had left.
    mutating func finishInterruptedDeparture(now: Instant) {
        if case .leaving = membership { return }
        if roster?.departed.contains(process.nodeID) == true { leftRoom(.evicted, now: now) }
    }

    mutating func remove(_ target: NodeID, request: RequestID, now: Instant) {
        guard case .member = membership, let roster, dismissal == nil, target != process.nodeID,
            roster.serials[target] != nil || roster.isOpen,
            // A minority could otherwise end a working room; closing an open roster removes no member.
            !mayBeWithMajority(target) || target == .zero
        else { return events.append(.removed(request, isDone: false)) }
        let isNeeded: Bool =
            view.map { view in
                view.voters.count <= 2
                    && view.members.contains {
                        $0.process.nodeID == target && view.isVoter($0.process)
                    }
            } ?? false
        let wait: Duration = Dismissal.gracePeriod(
            roundTripTimeout: endpoint.roundTripTimeout(to: target) ?? .zero
        )
        let listed: Roster = roster.isOpen ? certifyPresent(in: roster, now: now) : roster
        dismissal = Dismissal(
            request: request,
            target: target,
            removal: listed.removal(of: target, by: process.nodeID),
            deadline: isNeeded ? now + wait : now
        )
        if isNeeded {
            let request: [UInt8] = [RosterExchange.dismissalType]
            RosterExchange.send(request, to: [target], endpoint: &endpoint, now: now)
        }
        advanceDismissal(now: now)
    }

    /// Lists the present members of an open room, whose own certificates may still be on their way.
    private mutating func certifyPresent(in open: Roster, now: Instant) -> Roster {
        var next: Roster = open
        for member in links.map(\.process) + (view?.members.map(\.process) ?? [])
        where member.kind != .temporary {
            next.admit(member.nodeID, as: .member, by: identity)
        }
        setRoster(next, now: now)
        return next
    }

    /// The connected programs that this node has admitted.
    package var connectedPrograms: [NodeID] {
        peers.filter { roster?.owners[$0] == process.nodeID }
    }

    mutating func dismissPrograms(now: Instant) {
        let request: [UInt8] = [RosterExchange.dismissalType]
        RosterExchange.send(request, to: connectedPrograms, endpoint: &endpoint, now: now)
    }

    mutating func advanceDismissal(now: Instant) {
        guard let due = dismissal, due.deadline <= now || link(due.target) == nil, var next = roster
        else { return }
        dismissal = nil
        // A target that has not left is out of reach, and may have the majority.
        guard link(due.target) == nil || due.isAdopted || !mayBeWithMajority(due.target) else {
            return events.append(.removed(due.request, isDone: false))
        }
        next.merge(due.removal)
        setRoster(next, now: now)
        events.append(.removed(due.request, isDone: next.revoked.contains(due.target)))
    }

    /// Takes a changed roster: rotates the secret, ends the connections of removed keys, tells the rest.
    mutating func setRoster(_ new: Roster, now: Instant) {
        var next: Roster = new
        next.rotateIfDue(using: &secrets)
        next.prune(
            keeping: Set(observer.seen.members.map(\.process.nodeID)),
            within: configuration.retention
        )
        let former: Roster? = exchange(&roster, with: next)
        guard next.digest != former?.digest else { return }
        let isRotated: Bool = next.secret.generation != next.firstSecret.generation
        endpoint.setRoom(next.secret, fallback: isRotated ? next.firstSecret : nil, now: now)
        updateAdmission(with: next, now: now)
        for node in next.departed.subtracting(former?.departed ?? []).sorted() {
            endpoint.confirmGuest(node, now: now)
        }
        upkeep.linksChanged(peers: links.count, now: now)
        if former == nil { discovery.setRoom(next.firstSecret, now: now) }
        guard
            next.secret.generation != former?.secret.generation
                || next.removalDigest != former?.removalDigest
        else { return }
        let keys: [Secret] = [next.secret.secret, next.firstSecret.secret]
        if isLocked, !endpoint.lockSecrets() || !keys.allSatisfy({ $0.lockMemory() }) {
            isLocked = false
            events.append(.audit(.secretsNotLocked))
        }
        guard next.removalDigest != .zero else { return }
        for removal in next.removals
        where former?.removals.contains(where: { $0.target == removal.target }) == false {
            events.append(.audit(.removed(removal.target.subject, by: removal.author)))
        }
        guard !next.revoked.contains(process.nodeID) else { return leftRoom(.evicted, now: now) }
        for node in next.revoked.sorted() {
            endpoint.close(node, reason: .evicted, now: now)
            contacts.forget(node)
        }
        sendRoster(to: peers, now: now)
        expelRevoked(now: now)
        recordAddresses()
        // A node that crashes before it has left resumes the room, and must still know of the removal.
        if case .leaving(_, let record) = membership {
            events.append(.roomRecord(completed(record)))
        }
    }

    /// As leader, ends the participation of removed members without a grace period.
    mutating func expelRevoked(now: Instant) {
        guard let revoked = roster?.revoked, !revoked.isEmpty else { return }
        let known: [ProcessID] = (view?.members.map(\.process) ?? []) + (consensus?.estranged ?? [])
        for member in known where revoked.contains(member.nodeID) {
            consensus?.expel(member, now: now)
        }
    }
}
