import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshNet
import MeshSession
package import MeshWire

// Sessions, their participants, messages and values, as the application sees them.

extension Node {
    /// The standing session that every member's node joins by itself.
    static let sharedSessionName = "room"

    var sessions: [Session] {
        let sessions = driver.engine.room?.sessions ?? []
        return sessions.sorted { $0.startedAt < $1.startedAt }.map {
            Session(id: $0.id, node: self)
        }
    }

    /// Draws from the node's own source, which a simulation seeds.
    package func randomNumber() -> UInt64 {
        newSessionID().bytes.reduce(0) { $0 << 8 | UInt64($1) }
    }

    func newSessionID() -> SessionID {
        driver.newIdentifier()
    }

    func startSession(
        _ blueprint: SessionBlueprint,
        in membership: MembershipID
    ) async throws(HuddleError) -> Session {
        let key: SessionKey = SessionKey(id: newSessionID(), membership: membership)
        _ = try await submit(.startSession(blueprint), session: key)
        // The session exists now, so a cancellation can no longer undo the call.
        try await joinSession(key, cancellation: .ignored)
        return Session(key, node: self)
    }

    func standingSession(
        _ name: String,
        options: SessionOptions = SessionOptions(capacity: UInt8(Limits.members)),
        in membership: MembershipID
    ) async throws(HuddleError) -> Session {
        guard (1...SessionID.nameLimit).contains(name.utf8.count) else {
            throw HuddleError(
                .tooLarge,
                "the session name must be 1 to \(SessionID.nameLimit) bytes long"
            )
        }
        let key: SessionKey = SessionKey(id: SessionID(standing: name), membership: membership)
        let payload: [UInt8] = key.id == .shared ? Array(stay.roomName.utf8) : []
        let blueprint = SessionBlueprint(
            activity: Activity(identifier: "huddle.\(name)", payload: payload),
            options: options
        )
        var cancellation: Cancellation = .endsWait
        // Another node may start or end the session between the two steps.
        for attemptsLeft in (0..<8).reversed() {
            do throws(HuddleError) {
                if state(of: key) == nil {
                    _ = try await submit(
                        .startSession(blueprint),
                        session: key,
                        cancellation: cancellation
                    )
                    cancellation = .ignored
                }
                try await joinSession(key, cancellation: cancellation)
                break
            } catch {
                let isRace: Bool = error.refusal == .sessionExists || error.kind == .noSession
                guard isRace, attemptsLeft > 0 else { throw error }
            }
        }
        return Session(key, node: self)
    }

    /// Begins to join the session that every member is in, unless that is done or under way.
    func joinSharedSession() {
        guard lifeCycle.phase == .joined, !isStopped, !stay.hasJoinedSharedSession,
            stay.sharedJoin == nil
        else { return }
        stay.sharedJoin = Task { [membership, firstView = stay.view] in
            var failure: HuddleError?
            do throws(HuddleError) {
                _ = try await standingSession(Self.sharedSessionName, in: membership)
            } catch {
                failure = error
            }
            guard isCurrent(membership) else { return }
            (stay.sharedJoin, stay.hasJoinedSharedSession) = (nil, failure == nil)
            // After other failures, the next usable view brings another attempt.
            if failure?.kind == .timedOut || stay.view != firstView { joinSharedSession() }
        }
    }

    package func waitForSharedSession() async { await stay.sharedJoin?.value }

    @discardableResult
    func joinSession(
        _ key: SessionKey,
        cancellation: Cancellation = .endsWait
    ) async throws(HuddleError) -> Participant {
        try require(key.membership)
        if let participant = localParticipant(of: key) {
            // A new join overrules a leave that the room has not taken yet.
            registry[key].participation.owedCommand = nil
            return participant
        }
        do {
            _ = try await submit(
                .join(nonce: nonce(of: key)),
                session: key,
                cancellation: cancellation
            )
        } catch {
            // A number that makes an identifier of somebody else's is not tried again.
            if error.refusal == .invalid { registry[key].participation.nonce = nil }
            guard case .alreadyJoined? = error.refusal else { throw error }
        }
        guard let participant = localParticipant(of: key) else {
            throw HuddleError(.noSession, "the session has ended")
        }
        return participant
    }

    func leaveSession(_ key: SessionKey) async throws(HuddleError) {
        do {
            _ = try await submit(.leave, session: key, cancellation: .ignored)
        } catch {
            guard error.refusal == .notJoined || error.refusal == .noSuchSession else {
                throw error
            }
            // Who never joined has no participation that the log could end.
            if localParticipant(of: key) == nil { registry[key].invalidate(.left) }
        }
    }

    func endSession(_ key: SessionKey) async throws(HuddleError) {
        do {
            _ = try await submit(.endSession(isExpiry: false), session: key, cancellation: .ignored)
        } catch {
            guard error.refusal == .noSuchSession else { throw error }
        }
    }

    /// Submits the leave or end that the room could not take earlier, if it may now.
    func submitOwedCommand(of hub: SessionHub) {
        guard let command = hub.participation.owedCommand, let view = stay.view, view.isUsable,
            view.isPrimary || !command.demandsPrimary
        else { return }
        handle(.submit(takeRequest(), command, session: hub.id, level: .majority))
    }

    // MARK: Participants

    func participants(of session: SessionKey) -> [Participant] {
        (state(of: session)?.participants ?? []).map(participant)
    }

    func localParticipant(of session: SessionKey) -> Participant? {
        state(of: session)?.participant(of: driver.engine.process).map(participant)
    }

    func lead(of session: SessionKey) -> Participant? {
        guard let found = state(of: session), let lead = found.lead else { return nil }
        return found.participant(lead).map(participant)
    }

    /// A participant in the words of the public interface.
    func participant(_ participant: MeshSession.Participant) -> Huddle.Participant {
        let (profile, person) = shown(participant.process)
        return Participant(
            participantID: participant.id,
            node: participant.process.nodeID,
            profile: profile,
            person: person,
            number: Int(participant.number),
            isPresent: participant.isPresent,
            isNearbyWithLocalParticipant: isNearby(participant.process)
        )
    }

    /// Whether a process is this one, or its current path leads through a network of this machine.
    private func isNearby(_ process: ProcessID) -> Bool {
        guard process != driver.engine.process else { return true }
        return driver.isNearby(process.nodeID)
    }

    /// The kind of activity of a session; `nil` if there is no such session.
    package func activity(of session: SessionID) -> String? {
        driver.engine.room?.session(session)?.activity.identifier
    }
}

extension SessionID {
    /// The longest name of a standing session; with "huddle." it is the activity's identifier.
    static let nameLimit: Int = 248
    /// The session that every member is in.
    static let shared: SessionID = SessionID(standing: Node.sharedSessionName)

    /// The identifier of a standing session: a short name and zeros, or a long name's hash and FF.
    init(standing name: String) {
        let text: [UInt8] = Array(name.utf8)
        let bytes: [UInt8] =
            text.count < 16
            ? text + Array(repeating: 0, count: 16 - text.count)
            : Array(Hash.plain(text.raw, outputBytes: 32).prefix(15)) + [0xff]
        self = SessionID(bytes) ?? .zero
    }
}
