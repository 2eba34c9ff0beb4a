import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire
import Testing

/// Who left a room and wants to be in one again.
@Suite("Back in a room after leaving it")
struct ReturningTests {
    private func enter(_ world: EngineWorld, _ round: Int) throws {
        let request = RequestID(1000 + 10 * round)
        world.command(0, .openInvite(request))
        let code = try #require(world.code(of: request))
        world.command(1, .join(request + 1, .code(code, near: nil)))
        #expect(world.run(for: .seconds(8)) { world.joined(1, request + 1) }, "round \(round)")
        world.command(1, .leaveRoom(request + 2))
        let hasLeft = {
            world.first(1) { if case .left(request + 2) = $0 { true } else { nil } } != nil
        }
        #expect(world.run(for: .seconds(3)) { hasLeft() }, "round \(round)")
    }

    @Test("the same node comes back by a new invitation, again and again, as another process")
    func sameRoom() throws {
        let world = try EngineWorld.room(1)
        world.addNode(1, seed: 1)
        var lives: [ProcessID] = []
        for round in 0..<4 {
            try enter(world, round)
            lives.append(world.nodes[1].engine.process)
        }
        #expect(Set(lives).count == 4)
        #expect(Set(lives.map(\.nodeID)).count == 1)
    }

    @Test("who left can make a room of its own, where its writes count") func ownRoom()
        throws
    {
        let world = try EngineWorld.room(2)
        world.command(1, .leaveRoom(50))
        world.run(.seconds(1))
        try enter(world, 1)
        world.command(1, .createRoom(60, name: "own"))
        #expect(world.run { world.joined(1, 60) })
        world.command(1, .submit(61, .setProfile(name: "new"), session: .zero, level: .majority))
        let isDone = {
            world.first(1) { event -> Bool? in
                if case .completed(61, .success) = event { true } else { nil }
            } != nil
        }
        #expect(world.run(for: .seconds(3)) { isDone() })
    }
}
