import MeshCrypto
import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire

// The activity's slot, and this node's part in each session, as the application hears of it.

extension Node {
    /// The slot that SharePlay's API uses: one activity at a time (`40-groupactivities.md` D3).
    package static let activitySlot = "activity"
    /// Starts an activity in the slot of which the room has one; returns when the log has applied it.
    ///
    /// The session this node knows there gives way. If somebody else started the same activity
    /// meanwhile, that session is answered and `isNew` is `false`. Nobody joins by this. Throws
    /// `noRoom`, `tooLarge`, `refused`, and `timedOut` after 5 s.
    package func activate(
        identifier: String,
        payload: [UInt8],
        metadata: [UInt8],
        options: Session.Options = Session.Options()
    ) async throws(HuddleError) -> (session: Session, isNew: Bool) {
        // Told, not applied: what the application cannot know of, it does not mean to replace.
        let running = registry.hubs.first { $0.info?.slot == Self.activitySlot }
        return try await activate(
            Activity(identifier: identifier, payload: payload, metadata: metadata),
            options: options,
            expected: running?.id ?? .zero
        )
    }

    /// The same by a caller that believes this session to run; zero for none.
    func activate(
        _ activity: Activity,
        options: Session.Options,
        expected: SessionID
    ) async throws(HuddleError) -> (session: Session, isNew: Bool) {
        guard !isStopped else { throw .stopped }
        guard case .joined = lifeCycle.phase else { throw .noRoom }
        let blueprint = SessionBlueprint(
            activity: activity,
            lifetime: options.endsWhenInitiatorLeaves ? .endsWhenInitiatorLeaves : .untilEmpty,
            options: options.inner,
            slot: Self.activitySlot,
            expected: expected
        )
        let key: SessionKey = key(of: newSessionID())
        let limit: Duration = .seconds(5) + driver.engine.messaging.roundTrip * 4
        let result = try await submit(.startSession(blueprint), session: key, within: limit)
            .result
        guard case .merged(let other) = result else { return (Session(key, node: self), true) }
        return (Session(SessionKey(id: other, membership: key.membership), node: self), false)
    }

    func set(
        _ change: (inout SessionOptions) -> Void,
        of session: SessionKey
    ) async throws(HuddleError) {
        try require(session.membership)
        guard var options = state(of: session)?.options else {
            throw HuddleError(.noSession, "no such session")
        }
        change(&options)
        _ = try await submit(.setOptions(options), session: session)
    }

    // MARK: Identifiers before the join

    func localParticipantID(of session: SessionKey) -> ParticipantID? {
        if let participant = localParticipant(of: session) { return participant.participantID }
        guard isCurrent(session.membership) else { return nil }
        return driver.engine.room?.participantID(
            session: session.id,
            process: driver.engine.process,
            nonce: nonce(of: session)
        )
    }

    /// The number that the next join of a session carries; drawn once for each participation.
    func nonce(of session: SessionKey) -> UInt64 {
        if let nonce = registry[session].participation.nonce { return nonce }
        let nonce = newSessionID().bytes.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        registry[session].participation.nonce = nonce
        return nonce
    }

    // MARK: Readers

    package func sessionUpdates() -> MailboxSequence<SessionUpdate> {
        registry.updates.subscribe(startingWith: registry.hubs.compactMap { $0.update(on: self) })
    }

    /// Ends this node's part in a session, and tells of the session as if it were new.
    func offerAgain(_ session: SessionKey) async throws(HuddleError) {
        try await leaveSession(session)
        guard let update = registry[session].update(on: self, isAgain: true) else {
            throw HuddleError(.noSession, "the session has ended")
        }
        registry.updates.send(update)
    }
}
