import MeshConsensus
import MeshCrypto
import MeshMessaging
import MeshTransport
import MeshWire

// Finds an inviter, and enters its room.
extension Engine {
    mutating func join(
        _ target: JoinTarget,
        at addresses: [SocketAddress],
        stored: [RoomID],
        request: RequestID,
        now: Instant
    ) {
        guard isFree(request) else { return }
        membership = .searching(
            JoinAttempt(
                request: request,
                target: target,
                deadline: now + configuration.joinTimeout,
                stored: stored
            )
        )
        events.append(.roomPhase(.connecting))
        var hints: [SocketAddress] = addresses
        switch target {
        case .code(let code, let near):
            endpoint.allowTries(of: code)
            if let near { hints.append(near) }
        case .link(let link): hints += link.addresses
        }
        for address in hints { dialInviter(at: address, beacon: nil, now: now) }
        discovery.hurry(now: now)
    }

    mutating func dialInviter(
        at address: SocketAddress,
        beacon: InviteBeacon?,
        now: Instant
    ) {
        guard case .searching(var attempt) = membership, !attempt.triedAddresses.contains(address),
            attempt.triedAddresses.count < JoinAttempt.addressLimit
        else { return }
        let target: DialTarget
        switch attempt.target {
        case .code(let code, _):
            if let beacon, beacon.slot != code.slot || beacon.mode != .code { return }
            target = .code(code, inviteID: beacon?.invite, address: address)
        case .link(let link):
            if let beacon, !beacon.offersLink, beacon.mode != .link { return }
            target = .link(link, address: address)
        }
        attempt.triedAddresses.append(address)
        attempt.dials.append(endpoint.dial(target, isLimited: beacon != nil, now: now))
        membership = .searching(attempt)
    }

    mutating func dialFailed(_ dial: DialID, _ failure: JoinFailure, now: Instant) {
        // A node that is leaving for good is refused too, though nobody has removed it.
        let isLeaving: Bool = if case .leaving = membership { true } else { false }
        if failure == .refused(.evicted), let roster,
            !(isLeaving && roster.departed.contains(process.nodeID))
        {
            return leftRoom(.evicted, now: now)
        }
        guard case .searching(var attempt) = membership, attempt.dials.contains(dial) else {
            return
        }
        attempt.dials.removeAll { $0 == dial }
        switch failure {
        case .unconfirmed, .triesSpent, .wrongPeer:
            // Strangers can use the same slot, so their silence must not hide the inviter's answer.
            if ![.roomFull, .ownInvite].contains(attempt.failure) {
                attempt.failure = .unconfirmed
            }
        case .roomFull: attempt.failure = .roomFull
        case .selfDialed: attempt.failure = .ownInvite
        case .unreachable, .notFound:
            if attempt.failure == .notFound, let address = attempt.triedAddresses.first,
                attempt.target.isAddressed
            {
                attempt.failure = .unreachable(address)
            }
        case .refused, .noRoom, .tooManyDials: break
        }
        let isDecided: Bool = attempt.failure != .notFound && !attempt.failure.isUnreachable
        if isDecided, attempt.dials.isEmpty {
            attempt.deadline = min(attempt.deadline, now + JoinAttempt.patience)
        }
        membership = .searching(attempt)
    }

    /// Ends a search, and any connection whose grant did not arrive.
    ///
    /// The next attempt is a new process, so that neither side tries to resume that connection.
    mutating func abandon(_ attempt: JoinAttempt, now: Instant) {
        for dial in attempt.dials { endpoint.cancelDial(dial, now: now) }
        endpoint.closeAll(reason: .leaving, now: now)
        (membership, wasInRoom) = (.none, true)
    }

    /// Enters the room whose secret an inviter has granted.
    mutating func admitted(with secret: RoomSecret, by peer: NodeID, now: Instant) {
        guard case .searching(let attempt) = membership, let link = link(peer) else { return }
        for dial in attempt.dials { endpoint.cancelDial(dial, now: now) }
        let record: RoomRecord = RoomRecord(
            secret: secret,
            name: "",
            addresses: endpoint.addresses(of: peer).prefix(1).map(\.self)
        )
        enter(record, now: now)
        membership = .entering(
            attempt.request,
            record,
            deadline: now + configuration.admissionTimeout
        )
        isReturning = attempt.stored.contains(secret.room)
        if let early = attempt.earlyRoster {
            receiveRoster(early, from: link.process.nodeID, now: now)
        }
    }

    /// A guest has its roster, and asks to be taken into the view.
    mutating func joinView(via inviter: ProcessID, now: Instant) {
        guard isReturning, case .entering(let request, let record, _) = membership else {
            consensus?.join(via: inviter, now: now)
            return
        }
        let granted: RoomRecord = completed(record)
        forgetRoom(now: now)
        events.append(contentsOf: [.roomPhase(.none), .invitedBack(request, granted)])
    }
}

extension JoinTarget {
    /// Whether every address that is tried was named by a person, or announced this very invitation.
    var isAddressed: Bool {
        switch self {
        case .code: true
        case .link(let link): !link.addresses.isEmpty
        }
    }
}

extension AdmissionFailure {
    var isUnreachable: Bool {
        if case .unreachable = self { true } else { false }
    }
}
