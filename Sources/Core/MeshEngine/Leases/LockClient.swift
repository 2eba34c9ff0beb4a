import MeshMessaging
import MeshSession
import MeshWire

/// This process's requests for locks.
///
/// It holds a lock while its request is the first in the room's queue and its lease lasts.
struct LockClient: Sendable {
    /// What a review has found.
    struct Review {
        var events: [(request: RequestID, event: LockEvent)] = []
        var corrections: [Correction] = []
    }

    private enum Phase: Equatable, Sendable {
        case waiting(deadline: Instant?)
        case holding(token: UInt64, until: Instant)
        /// The request stays queued, so that the next holder does not begin while this one is stopping.
        case lost(queuedUntil: Instant)
        case releasing
    }

    private struct Request: Sendable {
        let number: RequestID
        let name: String
        let session: SessionID
        var phase: Phase
        /// The participant that this process was in the session.
        var participant: ParticipantID?
    }

    private var requests: [Request] = []
    /// Whether a request is the first in its queue, so that the lease must be renewed.
    private(set) var needsLease: Bool = false
    private(set) var deadline: Instant?

    /// The requests that the application still waits for or holds.
    var numbers: [RequestID] { requests.map(\.number) }

    /// Returns `false` if this process alone would exceed the room's limit.
    mutating func add(
        _ number: RequestID,
        name: String,
        session: SessionID,
        deadline: Instant?
    ) -> Bool {
        guard requests.count < SessionLimits.lockRequests else { return false }
        requests.append(
            Request(
                number: number,
                name: name,
                session: session,
                phase: .waiting(deadline: deadline)
            )
        )
        return true
    }

    /// Returns `false` if the request has ended already.
    mutating func release(_ number: RequestID) -> Bool {
        guard let index = requests.firstIndex(where: { $0.number == number }) else { return false }
        requests[index].phase = .releasing
        return true
    }

    /// Compares the requests with the room's table.
    mutating func review(
        _ room: RoomState,
        of process: ProcessID,
        lease: LeaseRenewal,
        now: Instant
    ) -> Review {
        let table: LockTable = room.locks
        let queued: [LockRequest] = table.requests.filter { $0.process == process }
        // The tokens of the queued requests that are not known to be still wanted.
        var unwanted: [RequestID: UInt64] = Dictionary(minimumCapacity: queued.count)
        for request in queued { unwanted[request.number] = request.token }
        var (review, remaining): (Review, [Request]) = (Review(), [])
        (needsLease, deadline) = (false, nil)
        for var request in requests {
            let token: UInt64? = unwanted[request.number]
            let isFull: Bool = table.requests.count >= SessionLimits.lockRequests
            request.participant =
                request.participant
                ?? room.participants(of: request.session)?.first { $0.process == process }?.id
            let (next, event) = Self.step(
                request.phase,
                token: token,
                isFull: isFull,
                isRemoved: room.hasRemoved(process, as: request.participant, from: request.session),
                lease: lease,
                now: now
            )
            if let event { review.events.append((request.number, event)) }
            guard let next else { continue }
            request.phase = next
            remaining.append(request)
            schedule(next, isFirst: token ?? 0 != 0, now: now)
            if next != .releasing { unwanted[request.number] = nil }
            if token == nil, case .waiting = next {
                let command: RoomCommand = .requestLock(name: request.name, number: request.number)
                review.corrections.append(Correction(command, in: request.session))
            }
        }
        requests = remaining
        let releases: [Correction] = queued.filter { unwanted[$0.number] != nil }.map {
            Correction(.releaseLock(number: $0.number))
        }
        // A merge would drop what another side does with locks.
        review.corrections = lease.isPrimary ? releases + review.corrections : []
        return review
    }

    /// Returns a request's next phase, or `nil` at its end; `token` is `nil` unless the room has queued it.
    private static func step(
        _ phase: Phase,
        token: UInt64?,
        isFull: Bool,
        isRemoved: Bool,
        lease: LeaseRenewal,
        now: Instant
    ) -> (next: Phase?, event: LockEvent?) {
        switch phase {
        case .waiting(let deadline):
            if isRemoved { return (nil, .ended(.lost)) }
            if let token, token != 0, lease.allowsGrant(now: now) {
                return (
                    .holding(token: token, until: lease.end), .held(token: token, until: lease.end)
                )
            }
            if token == nil, isFull { return (nil, .ended(.full)) }
            if token ?? 0 != 0, lease.isTooSlow { return (nil, .ended(.tooSlow)) }
            // A free lock is granted however short the timeout, so the room gets time to answer.
            let allowance: Duration = token == 0 || !lease.isPrimary ? .zero : LeaseTimes.lease
            guard let deadline, now >= deadline + allowance else { return (phase, nil) }
            return (nil, .ended(token == 0 && lease.isPrimary ? .taken : .timedOut))
        case .holding(let granted, let until):
            guard now < until, token == granted, !isRemoved else {
                return (.lost(queuedUntil: now + LeaseTimes.margin), .ended(.lost))
            }
            guard lease.end > until else { return (phase, nil) }
            return (
                .holding(token: granted, until: lease.end), .held(token: granted, until: lease.end)
            )
        case .lost(let queuedUntil): return (now < queuedUntil ? phase : nil, nil)
        case .releasing: return token == nil ? (nil, .ended(.released)) : (phase, nil)
        }
    }

    private mutating func schedule(_ phase: Phase, isFirst: Bool, now: Instant) {
        switch phase {
        case .waiting(let limit):
            needsLease = needsLease || isFirst
            deadline = earliest(deadline, limit.map { $0 > now ? $0 : $0 + LeaseTimes.lease })
        case .holding(_, let until): (needsLease, deadline) = (true, earliest(deadline, until))
        case .lost(let queuedUntil): deadline = earliest(deadline, queuedUntil)
        case .releasing: break
        }
    }
}
