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
        let sessions = engine.room?.sessions ?? []
        return sessions.sorted { $0.startedAt < $1.startedAt }.map {
            Session(id: $0.id, node: self)
        }
    }

    func newSessionID() -> SessionID {
        secrets.identifier()
    }

    func startSession(
        _ id: SessionID,
        _ blueprint: SessionBlueprint
    ) async throws(HuddleError) -> Session {
        _ = try await submit(.startSession(blueprint), session: id)
        try await joinSession(id)
        return Session(id: id, node: self)
    }

    func standingSession(
        _ name: String,
        options: SessionOptions = SessionOptions()
    ) async throws(HuddleError) -> Session {
        guard (1...15).contains(name.utf8.count) else {
            throw HuddleError(.tooLarge, "the session name must be 1 to 15 bytes long")
        }
        let id = SessionID(standing: name)
        if engine.room?.session(id) == nil {
            let payload = name == Self.sharedSessionName ? Array(roomName.utf8) : []
            let activity = Activity(identifier: "huddle.\(name)", payload: payload)
            do {
                _ = try await submit(
                    .startSession(SessionBlueprint(activity: activity, options: options)),
                    session: id
                )
            } catch {
                // Somebody was faster, which is as good.
                guard error.refusal == .sessionExists else { throw error }
            }
        }
        try await joinSession(id)
        return Session(id: id, node: self)
    }

    @discardableResult
    func joinSession(_ id: SessionID) async throws(HuddleError) -> Participant {
        if let participant = localParticipant(of: id) { return participant }
        do {
            _ = try await submit(.join(nonce: nonce(of: id)), session: id)
        } catch {
            // A number that makes an identifier of somebody else's is not tried again.
            if error.refusal == .invalid { registry[id].participation.nonce = nil }
            guard case .alreadyJoined? = error.refusal else { throw error }
        }
        guard let participant = localParticipant(of: id) else {
            throw HuddleError(.noSession, "the session has ended")
        }
        return participant
    }

    func leaveSession(_ id: SessionID) async throws(HuddleError) {
        // Who never joined has no participation that the log could end.
        defer { registry[id].invalidate(.left) }
        do {
            _ = try await submit(.leave, session: id)
        } catch {
            guard error.refusal == .notJoined || error.refusal == .noSuchSession else {
                throw error
            }
        }
    }

    func endSession(_ id: SessionID) async throws(HuddleError) {
        do {
            _ = try await submit(.endSession(isExpiry: false), session: id)
        } catch {
            guard error.refusal == .noSuchSession else { throw error }
        }
    }

    // MARK: Participants

    func participants(of session: SessionID) -> [Participant] {
        (engine.room?.session(session)?.participants ?? []).map(participant)
    }

    func localParticipant(of session: SessionID) -> Participant? {
        engine.room?.session(session)?.participant(of: engine.process).map(participant)
    }

    func lead(of session: SessionID) -> Participant? {
        guard let found = engine.room?.session(session), let lead = found.lead else { return nil }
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
        guard process != engine.process else { return true }
        guard let address = addresses[process.nodeID]?.last else { return false }
        return networks.contain(address, now: loop.turnInstant)
    }

    /// The kind of activity of a session; `nil` if there is no such session.
    package func activity(of session: SessionID) -> String? {
        engine.room?.session(session)?.activity.identifier
    }
}

extension SessionID {
    /// The identifier of the session of this name that a room has once: the name, then zeros.
    init(standing name: String) {
        let bytes = Array(name.utf8.prefix(15))
        self = SessionID(bytes + Array(repeating: 0, count: 16 - bytes.count)) ?? .zero
    }
}
