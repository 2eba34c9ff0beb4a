import MeshConsensus
import MeshMessaging
import MeshSession
import MeshWire

// Connects ``Leases`` to the application and to consensus.
extension Engine {
    mutating func perform(lease command: LeaseCommand, now: Instant) {
        switch command {
        case .lock(let request, let name, let session, let timeout):
            guard membership.isMember else { return events.append(.lock(request, .ended(.lost))) }
            if !leases.locks.add(
                request,
                name: name,
                session: session,
                deadline: timeout.map { now + $0 }
            ) {
                events.append(.lock(request, .ended(.full)))
            }
        case .unlock(let request):
            if !leases.locks.release(request) { events.append(.lock(request, .ended(.released))) }
        case .renew: leases.renewal.hurry()
        case .write(let request, let write):
            leases.values.willWrite(write, request: request)
            let put: RoomCommand = .putEphemeral(
                key: write.key,
                expected: write.expected,
                value: write.value
            )
            perform(.submit(request, put, session: write.session, level: .majority), now: now)
        case .end(let owner): leases.values.end(owner: owner)
        }
        reviewLeases(now: now)
    }

    /// Acts on a change of the room, of the view or of the time.
    mutating func reviewLeases(now: Instant) {
        guard let status = leaseStatus else { return }
        let review: LockClient.Review = leases.review(
            observer.seen,
            status,
            adding: hostingCorrections
                + upkeep.expiries(in: observer.seen, isLeader: status.isLeader),
            now: now
        )
        for (request, event) in review.events { events.append(.lock(request, event)) }
        for correction in review.corrections {
            guard
                sequence(correction.command, session: correction.session, for: nil, now: now) == nil
            else { break }
            leases.lastSequence = operations.nextSequence - 1
        }
        if leases.renewalDeadline ?? .distantFuture <= now,
            let ticket = consensus?.read(.linearizable, now: now)
        {
            leases.renewal.didStart(ticket, now: now)
        }
    }

    /// Ends all locks, because the node is out of its room.
    mutating func forgetLeases() {
        for request in exchange(&leases, with: Leases()).locks.numbers {
            events.append(.lock(request, .ended(.lost)))
        }
    }

    /// The commands that pass on a host's role which this node cannot fill.
    private var hostingCorrections: [Correction] {
        guard configuration.declinesHosting else { return [] }
        return observer.seen.sessions.compactMap { session in
            guard let own = session.participant(of: process), !own.declinesHosting else {
                return nil
            }
            if observer.seen.level >= .one { return Correction(.declineHosting, in: session.id) }
            // Level 0 knows only the lead. A participant that proposes moves can also decide them.
            guard session.lead == own.id, let move = messaging.pendingMove(in: session.id) else {
                return nil
            }
            return Correction(.giveLead(to: move.sender.id), in: session.id)
        }
    }

    private var leaseStatus: Leases.Status? {
        let (process, isAnswered): (ProcessID, Bool) = (
            process, operations.isAnswered(leases.lastSequence)
        )
        return inspectConsensus {
            let isUsable: Bool = $0.isUsable && ($0.role == .member || $0.role == .leader)
            return Leases.Status(
                process: process,
                primaryView: isUsable && $0.isPrimary ? $0.view?.epoch : nil,
                isLeader: $0.role == .leader,
                maySubmit: isUsable && isAnswered
            )
        }
    }
}
