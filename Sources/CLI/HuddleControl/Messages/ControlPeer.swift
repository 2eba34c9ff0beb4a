import Huddle
import MeshNet
import MeshWire

/// A client of the control socket, as the services on the server's thread see it.
struct ControlPeer: Sendable {
    let server: ControlServer
    let connection: Int

    /// Whether the kernel has taken all output, which includes a closed connection.
    var isDrained: Bool { server.assumeIsolated { $0.connection(connection)?.isDrained ?? true } }

    var isOver: Bool { server.assumeIsolated { $0.connection(connection)?.isOver ?? true } }

    func send(_ line: String) { use { $0.send(line) } }

    func send(bytes: [UInt8]) { use { $0.send(bytes: bytes) } }

    /// Stops or resumes the reading of requests.
    func setPaused(_ isPaused: Bool) { use { $0.isPaused = isPaused } }

    func setQueueFull(_ isFull: Bool) { use { $0.isQueueFull = isFull } }

    func closeIfOver() { server.assumeIsolated { $0.closeIfOver(connection) } }

    /// Runs `step` in a task, and delays the client's later requests to the room until it has finished.
    func runInOrder(_ step: @escaping @Sendable () async -> Void) {
        let requests: RequestScheduler? = server.assumeIsolated {
            $0.connection(connection)?.requests
        }
        requests?.acquire(.room)
        Task(executorPreference: server.node.executor) {
            await step()
            await requests?.endHold(.room)
        }
    }

    /// Returns when the connection has been drained, although it may have filled again.
    func waitUntilDrained() async {
        await withCheckedContinuation { waiter in
            server.assumeIsolated {
                if let client = $0.connection(connection) {
                    client.notifyWhenDrained(waiter)
                } else {
                    waiter.resume()
                }
            }
        }
    }

    /// Joins the session with this identifier or activity, or else the standing session of that name.
    func join(_ name: String) async throws -> Session {
        let room: Room = try await server.requireRoom()
        let known: Session? = name == "room" ? room.shared : try? await server.session(name)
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

    private func use(_ body: @Sendable (ControlConnection) -> Void) {
        server.assumeIsolated { $0.withConnection(connection, body) }
    }
}
