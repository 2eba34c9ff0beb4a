import MeshSession
import MeshWire

/// Answers state requests, one at a time.
///
/// Messages sent before the requester joined reach it only through the snapshot. The provider therefore
/// waits until every participant has flushed, pauses delivery, lets its readers catch up, and sends
/// the snapshot with the cut of what they consumed.
final class StateProvider {
    private struct Job {
        let request: StateRequest
        var phase: Phase = .flushing
        var deadline: Instant
        var incomplete: [ParticipantID] = []
    }

    private enum Phase {
        case flushing, draining
        case snapshotting(StateCut)
    }

    private static let waitLimit: Duration = .milliseconds(500)
    private static let snapshotLimit: Duration = .seconds(1)
    private static let keepAliveInterval: Duration = .milliseconds(300)

    /// What the local application's state contains: the messages it has read, and its own broadcasts.
    var consumed: StateCut {
        get {
            flushRun()
            return settled
        }
        set { (settled, run) = (newValue, nil) }
    }
    private var settled: StateCut = StateCut()
    /// The latest consecutive broadcasts of this node, which are added to `settled` together.
    private var run: (route: Outbox.Route, sequences: ClosedRange<UInt64>)?

    private let port: SessionPort
    private var jobs: [Job] = []
    private var transfers: [(request: StateRequest, send: Send)] = []
    /// The newest request for which each participant has flushed; it may not be applied here yet.
    private var flushed: [ParticipantID: Position] = [:]
    private var keepAliveDue: Instant?

    init(_ port: SessionPort) { self.port = port }

    var deadline: Instant? { earliest(jobs.first?.deadline, keepAliveDue) }

    var pausesDelivery: Bool {
        if case .flushing = jobs.first?.phase ?? .flushing { false } else { true }
    }

    func serve(_ request: StateRequest) {
        jobs.removeAll { $0.request.requester == request.requester }
        let deadline: Instant = port.now + Self.waitLimit + port.context.roundTrip * 2
        jobs.append(Job(request: request, deadline: deadline))
        keepAliveDue = keepAliveDue ?? port.now + Self.keepAliveInterval
    }

    func noteFlushed(_ participant: ParticipantID, at position: Position) {
        flushed[participant] = max(position, flushed[participant] ?? .zero)
    }

    func provide(_ content: StateContent, at position: Position) {
        guard let job = jobs.first, job.request.position == position,
            case .snapshotting(let cut) = job.phase
        else { return }
        jobs.removeFirst()
        var content: StateContent = content
        if case .bytes(let bytes) = content, bytes.count > StateContent.byteLimit {
            content = .absent(.tooLarge)
        }
        port.send(.cut(cut), about: job.request, priority: .normal)
        if let send = port.send(
            .answer(content, incomplete: job.incomplete),
            about: job.request,
            priority: .normal
        ) {
            transfers.append((job.request, send))
        }
    }

    /// Forgets the participants that can no longer send.
    func prune() {
        flushRun()
        settled.retainSenders(where: port.maySend)
        // order: filtering does not depend on it
        flushed = flushed.filter { port.maySend($0.key) }
    }

    /// Advances the first job by at most one phase, and returns whether it did.
    func advance(isDrained: () -> Bool) -> Bool {
        if let due = keepAliveDue, due <= port.now {
            transfers.removeAll { $0.send.isFinished }
            let requests: [StateRequest] = jobs.map(\.request) + transfers.map(\.request)
            for request in requests { port.send(.keepAlive, about: request) }
            keepAliveDue = requests.isEmpty ? nil : port.now + Self.keepAliveInterval
        }
        guard let job = jobs.first else { return false }
        let request: StateRequest = job.request
        let isLate: Bool = job.deadline <= port.now
        let others: [ParticipantID] = (request.present + request.away).filter {
            $0 != port.local && $0 != request.requester
        }
        switch job.phase {
        case .flushing:
            let missing: [ParticipantID] = others.filter { flushed[$0] ?? .zero < request.position }
            guard
                isLate
                    || !missing.contains(where: {
                        request.present.contains($0) && port.contains($0)
                    })
            else { return false }
            jobs[0] = Job(
                request: request,
                phase: .draining,
                deadline: port.now + Self.waitLimit,
                incomplete: missing
            )
            port.emit(.drainWanted(port.session))
        case .draining:
            let hasCaughtUp: Bool = isDrained()
            guard hasCaughtUp || isLate else { return false }
            jobs[0] = Job(
                request: request,
                phase: .snapshotting(consumed),
                deadline: port.now + Self.snapshotLimit,
                incomplete: hasCaughtUp ? job.incomplete : others
            )
            port.emit(.snapshotWanted(port.session, request.position))
        case .snapshotting:
            guard isLate else { return false }
            provide(.absent(.tooLate), at: request.position)
        }
        return true
    }

    func noteConsumed(_ sequences: ClosedRange<UInt64>, of flow: Flow) {
        settled.include(flow, sequences)
    }

    func noteSent(_ sequences: ClosedRange<UInt64>, on route: Outbox.Route) {
        guard run?.route === route, let known = run?.sequences,
            known.upperBound &+ 1 == sequences.lowerBound
        else {
            flushRun()
            return run = (route, sequences)
        }
        run?.sequences = known.lowerBound...sequences.upperBound
    }

    private func flushRun() {
        if let (route, sequences) = run.take() { settled.include(route.flow, sequences) }
    }
}
