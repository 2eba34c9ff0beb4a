import Huddle
import HuddleClient
import MeshWire

/// Finds, starts and joins the sessions that requests name.
struct SessionService: Sendable {
    /// A session that a client uses for messages, and what the client has opened in it.
    struct Use<Reader> {
        let session: Session
        let reader: Reader
        /// If `false`, a participant may leave this node out of its messages for a while.
        let isAnnounced: Bool

        init(_ session: Session, _ reader: Reader, isAnnounced: Bool = true) {
            (self.session, self.reader, self.isAnnounced) = (session, reader, isAnnounced)
        }
    }

    let node: Node
    let leases: SessionLeases

    /// Returns the session with this identifier, or else the first of this activity or standing name.
    func find(_ name: String) async throws -> Session {
        let sessions: [Session] = try await node.requireRoom().sessions
        for session in sessions where hexadecimal(session.id.bytes) == name { return session }
        for session in sessions {
            let activity: String? = await node.read { $0.stay.summary.activity(of: session.id) }
            if activity == name || activity == "huddle.\(name)" { return session }
        }
        throw ControlFailure(
            "noSession",
            "no such session: '\(name)'",
            hint: "run 'huddle sessions' to list the active sessions"
        )
    }

    func start(_ activity: String) async throws -> JoinedSession {
        await JoinedSession(try node.requireRoom().start(activity, capacity: Limits.members))
    }

    /// Joins a session for good; `starting` starts the standing session of that name if none is found.
    func join(_ name: String, starting: Bool = false) async throws -> Session {
        await leases.settle()
        let isIdentifier: Bool = bytes(hexadecimal: name)?.count == SessionID.byteCount
        let session: Session =
            if starting, !isIdentifier, (try? await find(name)) == nil {
                try await node.requireRoom().standingSession(name)
            } else {
                try await find(name)
            }
        await leases.keep(session.id)
        try await session.join()
        return session
    }

    /// Joins the session with this identifier or activity, or else the standing session of that name.
    ///
    /// The caller ends its use with ``SessionLeases/release(_:)``. `open` runs before the join where it
    /// can, because others send as soon as they know of that.
    func acquire<Reader>(
        _ name: String,
        open: (Session) async -> Reader
    ) async throws -> Use<Reader> {
        let room: Room = try await node.requireRoom()
        guard name != "room" else {
            let reader: Reader = await open(room.shared)
            return Use(
                room.shared.isJoined ? room.shared : try await room.standingSession(name),
                reader
            )
        }
        if let known = try? await find(name), await leases.retain(known) {
            return Use(known, await open(known))
        }
        await leases.relieve()
        await leases.settle()
        let known: Session? = try? await find(name)
        if let known, await leases.retain(known) { return Use(known, await open(known)) }
        let session: Session = if let known { known } else { try await room.standingSession(name) }
        let reader: Reader = await open(session)
        try await session.join()
        await leases.add(session)
        return Use(session, reader, isAnnounced: await announceJoin(of: session))
    }

    /// Returns whether every participant has learned of this node's join within two seconds.
    private func announceJoin(of session: Session) async -> Bool {
        let participants: [Participant] = await session.participants
        let present: [ParticipantID] = participants.filter(\.isPresent).map(\.participantID)
        // A node admits a message only after its sender's join, so it then addresses this one too.
        let greeting: Void? = try? await session.send(
            [],
            on: "huddle.hello",
            to: .only(Set(present)),
            deadline: .seconds(2)
        )
        return greeting != nil && present.count == participants.count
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
