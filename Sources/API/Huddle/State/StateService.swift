import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire

/// Asks a session's lead for the application's state, and answers such requests.
final class StateService {
    typealias Provider = @Sendable () async -> [UInt8]

    private let session: SessionContext
    private let port: any EnginePort
    private var provider: Provider?

    init(_ session: SessionContext) {
        self.session = session
        port = session.port
    }

    func setProvider(_ provider: Provider?) { self.provider = session.isOver ? nil : provider }

    /// Answers the request at this position of the log.
    func provide(at position: Position) {
        let finish: @Sendable ([UInt8]?) -> Void = port.callback { [weak port, id = session.id] in
            let content: StateContent = $0.map { .bytes($0) } ?? .absent(.noProvider)
            port?.handle(.messaging(.provideState(id, position, content)))
        }
        // The closure may take long, so its task stays off the node's thread and does not hold the node.
        Task { [provider] in finish(await provider?()) }
    }

    func request() async throws(HuddleError) -> SharedState {
        guard !session.room.isOver else { throw port.isStopping ? .stopped : .notJoined }
        try session.room.stateLimiter.admit("state requests", now: port.now)
        let requester: ParticipantID = session.local?.participantID ?? .zero
        let request: RequestID = port.takeRequest()
        let event: Event? = await port.perform(as: request) {
            .messaging(.requestState($0, session.id, requester))
        }
        guard case .messaging(.state(_, let result))? = event else {
            port.handle(.messaging(.cancel(request)))
            if let event { _ = try session.commands.result(of: event, wasMember: false) }
            throw port.abandoned
        }
        switch result {
        case .success(let answer):
            return SharedState(
                content: SharedState.Content(answer.content),
                from: answer.provider.map(session.profiles.participant),
                incomplete: answer.incomplete.map(session.profiles.participant).sorted()
            )
        case .failure(.notJoined): throw .notJoined
        case .failure(.tooManyPending):
            throw HuddleError(.refused, "a state request is already in progress")
        case .failure(.timedOut): throw HuddleError(.timedOut, "the room did not respond in time")
        case .failure: throw port.isStopping ? .stopped : .participationEnded
        }
    }

    func endParticipation() { provider = nil }
}

extension SharedState.Content {
    fileprivate init(_ content: StateContent) {
        self =
            switch content {
            case .bytes(let bytes): .bytes(bytes)
            case .absent(.nobodyElse): .empty(.nobodyElse)
            case .absent(.noProvider): .empty(.noProvider)
            case .absent(.tooLate): .empty(.tooLate)
            case .absent(.tooLarge): .empty(.tooLarge)
            case .absent(.unanswered): .empty(.unanswered)
            }
    }
}
