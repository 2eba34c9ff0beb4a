import Huddle
import MeshNet
import MeshWire

/// Finds, starts and joins the sessions that requests name.
actor SessionService: LoopActor {
    nonisolated let loop: EventLoop
    private let node: Node

    init(node: Node) { (self.node, loop) = (node, node.loop) }

    /// Returns the session with this identifier, or else the first of this activity or standing name.
    func find(_ name: String) async throws -> Session {
        let sessions: [Session] = try await node.requireRoom().sessions
        for session in sessions where hexadecimal(session.id.bytes) == name { return session }
        for session in sessions {
            let activity: String? = await node.activity(of: session.id)
            if activity == name || activity == "huddle.\(name)" { return session }
        }
        throw ControlFailure(
            "noSession",
            "no such session: '\(name)'",
            hint: "run 'huddle sessions' to list the active sessions"
        )
    }

    func start(_ activity: String) async throws -> JoinedSession {
        await JoinedSession(try node.requireRoom().start(activity))
    }

    func join(_ name: String) async throws -> Session {
        let session: Session = try await find(name)
        try await session.join()
        return session
    }

    /// Joins the session with this identifier or activity, or else the standing session of that name.
    func joinForMessages(_ name: String) async throws -> Session {
        let room: Room = try await node.requireRoom()
        let known: Session? = name == "room" ? room.shared : try? await find(name)
        if let known, known.isJoined { return known }
        guard name != "room" else { return try await room.standingSession(name) }
        let session: Session = if let known { known } else { try await room.standingSession(name) }
        try await session.join()
        // A node admits a message only after its sender's join, so it then addresses this one too.
        let present: [ParticipantID] = await session.participants.filter(\.isPresent).map(
            \.participantID
        )
        try? await session.send(
            [],
            on: "huddle.hello",
            to: .only(Set(present)),
            deadline: .seconds(2)
        )
        return session
    }
}

extension JoinedSession {
    init(_ session: Session) async {
        let own: ParticipantID? = await session.localParticipant?.participantID
        self.init(
            session: hexadecimal(session.id.bytes),
            participant: own.map { hexadecimal($0.bytes) }
        )
    }
}
