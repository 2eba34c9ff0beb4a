import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("Lobbies") struct LobbyTests {
    /// The first member hosts; the others have left its room.
    private let stage: Stage
    private let room: Room

    init() async throws {
        let stage = try await Stage(4)
        for guest in stage.members.dropFirst() {
            try await stage.wait { try await guest.node.room?.leave() }
        }
        self.stage = stage
        room = try await stage.wait { try #require(await stage.members[0].node.room) }
    }

    private func open(named name: String? = nil, capacity: Int = 64) async throws -> Lobby {
        try await stage.wait {
            try await room.openLobby(for: "chess", named: name, capacity: capacity)
        }
    }

    private func list(
        _ application: String = "chess",
        at index: Int = 1
    ) async throws -> [NearbyRoom] {
        try await stage.wait { await stage.members[index].node.nearbyRooms(for: application) }
    }

    /// Begins to join, and gives the request time to arrive.
    private func ask(_ index: Int, _ nearby: NearbyRoom) async throws -> Task<JoinError?, Never> {
        let node = stage.members[index].node
        let task = try await stage.wait {
            Task<JoinError?, Never> {
                do throws(JoinError) { _ = try await node.join(nearby) } catch { return error }
                return nil
            }
        }
        await stage.advance(0.1)
        return task
    }

    private func outcome(_ task: Task<JoinError?, Never>) async throws -> JoinError? {
        try await stage.wait { await task.value }
    }

    @Test("a room is listed only while its lobby is open, and only for its application")
    func visibility() async throws {
        try await stage.wait { try await room.invite() }
        #expect(try await list().isEmpty)
        let lobby = try await open(capacity: 4)
        let found = try await list()
        #expect(found.map(\.name) == ["simulation"] && found.map(\.host) == [room.node.id])
        #expect(found.map(\.playerCount) == [1] && found.map(\.capacity) == [4])
        #expect(try await list("checkers").isEmpty)
        #expect(try await list(at: 0).isEmpty)
        try await stage.wait { await lobby.close() }
        await stage.advance(0.1)
        #expect(try await list().isEmpty)
        #expect(try await stage.wait { await lobby.requests.first { @Sendable _ in true } } == nil)
    }

    @Test("a guest waits outside until the host decides") func consent() async throws {
        let lobby = try await open()
        let nearby = try await list()[0]
        let asking = [try await ask(1, nearby), try await ask(2, nearby)]
        await stage.advance(60)
        let requests = lobby.requests.drain()
        try #require(requests.map(\.name) == ["m1", "m2"])
        #expect(requests.map(\.node) == stage.members[1...2].map(\.node.id))
        #expect(try await stage.wait { await room.members.count } == 1)

        #expect(try await stage.wait { await requests[0].admit() })
        try await stage.wait { await requests[1].decline() }
        #expect(try await stage.wait { await requests[1].admit() } == false)
        #expect(try await outcome(asking[0]) == nil)
        #expect(try await outcome(asking[1]) == .declined)
        #expect(try await list(at: 3).map(\.playerCount) == [2])
        #expect(try await outcome(ask(1, nearby)) == .busy)
    }

    @Test("the last place goes to one guest, and is free again when it leaves") func capacity()
        async throws
    {
        let lobby = try await open(capacity: 2)
        let nearby = try await list()[0]
        let asking = [try await ask(1, nearby), try await ask(2, nearby)]
        let requests = lobby.requests.drain()
        #expect(
            try await stage.wait { await [requests[0].admit(), requests[1].admit()] } == [
                true, false,
            ]
        )
        #expect(try await [outcome(asking[0]), outcome(asking[1])] == [nil, .roomFull])
        #expect(try await outcome(ask(3, nearby)) == .roomFull)
        #expect(lobby.requests.drain().isEmpty)

        try await stage.wait { try await stage.members[1].node.room?.leave() }
        let again = try await ask(3, nearby)
        #expect(try await stage.wait { await lobby.requests.drain().first?.admit() } == true)
        #expect(try await outcome(again) == nil)
    }

    @Test("closing loses no decision, even if its first answer is lost") func closing() async throws
    {
        let lobby = try await open()
        let nearby = try await list()[0]
        let asking = [try await ask(1, nearby), try await ask(2, nearby)]
        await stage.isolate(0, waiting: 0)
        try await stage.wait {
            await lobby.requests.drain().first?.admit()
            await lobby.close()
        }
        await stage.advance(2)
        stage.simulation.network.heal()
        #expect(try await [outcome(asking[0]), outcome(asking[1])] == [nil, .declined])
        guard case .unreachable? = try await outcome(ask(3, nearby)) else {
            Issue.record("a closed lobby has answered")
            return
        }
    }

    @Test("a guest that has given up cannot be admitted") func cancellation() async throws {
        let lobby = try await open()
        let asking = try await ask(1, list()[0])
        asking.cancel()
        #expect(try await outcome(asking) == .cancelled)
        await stage.advance(6)
        #expect(try await stage.wait { await lobby.requests.drain().first?.admit() } == false)
        #expect(try await stage.wait { await room.invites.isEmpty })
    }

    @Test("a lobby ends with the stay in its room") func leaving() async throws {
        _ = try await open()
        let asking = try await ask(1, list()[0])
        try await stage.wait { try await room.leave() }
        #expect(try await outcome(asking) == .declined)
        #expect(try await list().isEmpty)
        #expect(
            try await stage.failure { _ = try await room.openLobby(for: "chess") }?.kind == .noRoom
        )
    }

    @Test("guests get in over a slow and lossy link") func lossyLink() async throws {
        stage.simulation.network.set(loss: 0.2, delay: .milliseconds(150))
        let lobby = try await open()
        try await stage.wait {
            Task { for await request in lobby.requests { await request.admit() } }
        }
        for index in 1...3 {
            #expect(try await outcome(ask(index, #require(try await list(at: index).first))) == nil)
        }
    }

    @Test("a name is cleaned and cut, and a capacity is checked") func limits() async throws {
        _ = try await open(named: "\u{1B}[2J" + String(repeating: "é", count: 40), capacity: 64)
        #expect(try await list().map(\.name) == ["[2J" + String(repeating: "é", count: 30)])
        for capacity in [0, 65] {
            #expect(
                try await stage.failure {
                    _ = try await room.openLobby(for: "chess", capacity: capacity)
                }?.kind == .refused
            )
        }
    }
}
