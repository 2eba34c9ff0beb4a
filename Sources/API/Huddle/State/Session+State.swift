import MeshSession
import MeshMessaging
import MeshEngine
import MeshWire

extension Session {
    /// Hands the state to participants that ask for it while this node's has the lead, or is the present one
    /// that joined first while the lead is away.
    ///
    /// `body` is called at a moment at which this node's readers of reliable channels have taken all that
    /// the others sent before the request, and get nothing more until it returns; so a program that has
    /// applied what it read answers with its state. It has a second. What this node itself sends while
    /// `body` runs may be in the state and come to the newcomer too: apply what is sent before it is sent,
    /// and number it. Channels that this program does not read, and the fast lane, are no part of it.
    ///
    /// - Parameter body: Makes the state, at most ``SharedState/byteLimit`` bytes; it replaces the one
    ///   before, and `nil` ends that.
    public func provideState(_ body: (@Sendable () async -> [UInt8])?) async {
        await node.withHub(of: key) { hub, _ in hub.participation.provider = body }
    }

    /// Asks the participant that has the lead, or stands in for it, for the session's state.
    ///
    /// Call it after ``join()`` and before anything is read or sent. Reliable messages that the state
    /// contains are skipped, and all others can be read once this returns. Fast messages are unaffected.
    ///
    /// A lead that is silent for a second is asked again, or who has the lead then, three times in all.
    /// Cancelling ends the wait.
    ///
    /// - Returns: The state, or why there is none; one for each call.
    /// - Throws: `notJoined` if this node is no participant; `refused` if a request of it is under way;
    ///   `tooFast` beyond 16 requests and one more a second; `noSession` if the participation ends meanwhile; `timedOut`, `suspended` if the room takes no request.
    public func state() async throws(HuddleError) -> SharedState {
        try await state(on: node)
    }

    private func state(on node: isolated Node) async throws(HuddleError) -> SharedState {
        guard node.isCurrent(key.membership) else { throw node.isStopped ? .stopped : .notJoined }
        try node.stay.stateLimiter.admit("state requests", now: node.instant)
        let requester: ParticipantID =
            node.registry[key].participation.local?.participantID ?? .zero
        let request: RequestID = node.takeRequest()
        let event: Event? = await node.perform(as: request) {
            .messaging(.requestState($0, id, requester))
        }
        guard case .messaging(.state(_, let result)) = event else {
            node.handle(.messaging(.cancel(request)))
            if let event { _ = try node.committed(event) }
            throw node.abandoned
        }
        switch result {
        case .success(let answer):
            return SharedState(
                content: SharedState.Content(answer.content),
                from: answer.provider.map { node.participant($0) },
                incomplete: answer.incomplete.map { node.participant($0) }.sorted()
            )
        case .failure(.notJoined): throw .notJoined
        case .failure(.tooManyPending):
            throw HuddleError(.refused, "a state request is already in progress")
        case .failure(.timedOut): throw HuddleError(.timedOut, "the room did not respond in time")
        case .failure: throw node.isStopped ? .stopped : .participationEnded
        }
    }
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
