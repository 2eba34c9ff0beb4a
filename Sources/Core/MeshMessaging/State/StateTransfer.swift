import MeshSession
import MeshWire

/// A participant's three roles in state transfer: requester, provider, and sender that must flush.
final class StateTransfer {
    private let port: SessionPort
    private let provider: StateProvider
    private var requester: StateRequester?
    /// Requests whose provider has not yet admitted the batches up to `serial`.
    private var flushes: [(request: StateRequest, serial: UInt64)] = []
    /// The messages to skip because the last snapshot contains them.
    private(set) var covered: StateCut = StateCut()

    init(_ port: SessionPort) {
        self.port = port
        provider = StateProvider(port)
    }

    var pausesDelivery: Bool { requester != nil || provider.pausesDelivery }
    var deadline: Instant? { earliest(requester?.deadline, provider.deadline) }
    var isActive: Bool { deadline != nil || !flushes.isEmpty }

    func request(_ request: RequestID) {
        guard requester == nil else {
            return port.emit(.state(request, .failure(.tooManyPending(limit: 1))))
        }
        requester = StateRequester(request, port: port)
    }

    func provide(_ content: StateContent, at position: Position) {
        provider.provide(content, at: position)
    }

    func cancel(_ request: RequestID) {
        if requester?.request == request { requester = nil }
    }

    /// Takes the log's response; returns `false` if the application should get it instead.
    func complete(_ request: RequestID, isCommitted: Bool) -> Bool {
        guard requester?.request == request else { return false }
        if isCommitted { requester?.noteCommitted() } else { requester = nil }
        return isCommitted
    }

    func covers(_ batch: MessageBatch) -> Bool { covered.covers(batch) }

    func noteConsumed(_ sequences: ClosedRange<UInt64>, of flow: Flow) {
        provider.noteConsumed(sequences, of: flow)
    }

    func noteSent(_ sequences: ClosedRange<UInt64>, on route: Outbox.Route) {
        provider.noteSent(sequences, on: route)
    }

    func apply(_ request: StateRequest) {
        if request.requester == port.local {
            requester?.noteApplied(request)
        } else if request.provider == port.local {
            // A participant that is itself waiting for the state has none to give.
            if requester == nil { provider.serve(request) }
        } else if request.provider != request.requester {
            flushes = flushes.suffix(Limits.participants) + [(request, port.outbox.serial)]
        }
    }

    /// Returns `false` if the message was not expected.
    func receive(_ message: StateMessage, from sender: ParticipantID) -> Bool {
        guard message.body != .flushed else {
            provider.noteFlushed(sender, at: message.position)
            return true
        }
        return requester?.receive(message, from: sender) == true || message.body == .keepAlive
    }

    func prune() { provider.prune() }

    /// Takes the next step, and returns whether another may follow at once.
    func advance(isDrained: () -> Bool) -> Bool {
        flushes.removeAll { request, serial in
            guard let target = request.provider else { return true }
            guard
                port.streams.allSatisfy({
                    $0.header.target != target || $0.isFlushed(through: serial)
                })
            else {
                return false
            }
            port.outbox.send(
                StateMessage(request.position, .flushed).encoded,
                kind: .state,
                to: target,
                in: port.session
            )
            return true
        }
        requester?.advance()
        guard let requester, let result = requester.result else {
            return provider.advance(isDrained: isDrained)
        }
        if case .success(let answer) = result, case .bytes = answer.content {
            covered = requester.cut
            provider.consumed = covered
            port.emit(.covered(port.session, covered))
        }
        port.emit(.state(requester.request, result))
        self.requester = nil
        return true
    }

    func end() {
        if let requester { port.emit(.state(requester.request, .failure(.ended))) }
    }
}
