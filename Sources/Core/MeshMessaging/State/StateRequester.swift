import MeshSession
import MeshWire

/// A pending state request, during which delivery is paused.
final class StateRequester {
    private static let silenceLimit: Duration = .seconds(1)
    private static let commitLimit: Duration = .seconds(20)

    let request: RequestID
    private(set) var deadline: Instant = .zero
    private(set) var result: Result<StateAnswer, ProtocolFailure>?
    private(set) var cut: StateCut = StateCut()

    private let port: SessionPort
    private var attemptsLeft: Int = 3
    private var isCommitted: Bool = false
    /// The current attempt and the participants at that time, once the log has it.
    private var applied: StateRequest?
    private var participants: [Participant] = []
    /// The provider may apply the request first, so its cut and answer can arrive early.
    private var early: [(sender: ParticipantID, message: StateMessage)] = []

    init(_ request: RequestID, port: SessionPort) {
        self.request = request
        self.port = port
        submit()
    }

    func noteCommitted() {
        isCommitted = true
        deadline = port.now + Self.silenceLimit + port.context.roundTrip
    }

    func noteApplied(_ entry: StateRequest) {
        noteCommitted()
        applied = entry
        participants = port.state?.participants ?? []
        if entry.provider == nil || entry.provider == port.local {
            result = .success(StateAnswer(content: .absent(.nobodyElse)))
        }
        for (sender, message) in early { _ = receive(message, from: sender) }
        early = []
    }

    /// Returns `false` if the message is not from the provider of the current attempt.
    func receive(_ message: StateMessage, from sender: ParticipantID) -> Bool {
        guard let applied else {
            if message.body != .keepAlive { early = early.suffix(1) + [(sender, message)] }
            return true
        }
        guard message.position == applied.position, sender == applied.provider else { return false }
        deadline = port.now + Self.silenceLimit + port.context.roundTrip
        switch message.body {
        case .flushed, .keepAlive: break
        case .cut(let received): cut = received
        case .answer(let content, let incomplete):
            result = .success(
                StateAnswer(
                    content: content,
                    provider: port.context.roster.sender(sender, in: port.session),
                    incomplete: participants.filter { incomplete.contains($0.id) }
                )
            )
        }
        return true
    }

    func advance() {
        guard result == nil, deadline <= port.now else { return }
        if !isCommitted {
            result = .failure(.timedOut)
        } else if attemptsLeft == 0 {
            result = .success(StateAnswer(content: .absent(.unanswered)))
        } else {
            submit()
        }
    }

    private func submit() {
        attemptsLeft -= 1
        (applied, isCommitted, cut, deadline) = (
            nil, false, StateCut(), port.now + Self.commitLimit
        )
        port.submit(.requestState, as: request)
    }
}
