import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire
import Testing

@Suite("Removing a member")
struct RemovalTests {
    private func record(_ world: EngineWorld, _ index: Int) throws -> RoomRecord {
        world.run(.seconds(1))
        return try #require(
            world.nodes[index].events.reversed().lazy.compactMap {
                if case .roomRecord(let record) = $0 { record } else { nil }
            }.first
        )
    }

    private func key(_ world: EngineWorld, _ index: Int) -> NodeID {
        world.nodes[index].engine.process.nodeID
    }

    private func view(_ world: EngineWorld, _ index: Int) -> Set<NodeID> {
        Set(world.nodes[index].engine.view?.members.map(\.process.nodeID) ?? [])
    }

    private func isEvicted(_ world: EngineWorld, _ index: Int) -> Bool {
        world.count(index) { if case .roomPhase(.left(.evicted)) = $0 { true } else { false } } > 0
    }

    private func connections(_ world: EngineWorld, _ index: Int) -> Int {
        world.count(index) { if case .peer(_, .connected) = $0 { true } else { false } }
    }

    @Test("the room secret does not admit a new key", arguments: [false, true])
    func stranger(afterRemoval: Bool) throws {
        let world = try EngineWorld.room(3)
        var stolen = try record(world, 2)
        stolen.roster = nil
        if afterRemoval { world.command(0, .remove(7, key(world, 2))) }
        world.addNode(9, seed: 1)
        world.command(3, .resumeRoom(8, stolen))
        world.run(.seconds(20))
        #expect(world.nodes[3].engine.room?.members.count == 1)
        for index in 0..<2 {
            #expect(
                world.count(index) { if case .peer(key(world, 3), _) = $0 { true } else { false } }
                    == 0
            )
        }
    }

    @Test(
        "a removal rotates the secret, closes invitations, and keeps a copy of the member out",
        arguments: 0..<3
    )
    func removal(of target: Int) throws {
        let world = try EngineWorld.room(3)
        let (author, other) = ((target + 1) % 3, (target + 2) % 3)
        let old = try record(world, target)
        world.command(other, .openInvite(6))
        world.command(author, .remove(7, key(world, target)))
        #expect(
            world.run(for: .seconds(2)) {
                isEvicted(world, target) && world.nodes[other].engine.room?.members.count == 2
            }
        )
        let secrets = try [author, other].map { try record(world, $0).secret }
        #expect(secrets[0].isEqual(to: secrets[1]) && !secrets[0].isEqual(to: old.secret))
        #expect(world.nodes[other].engine.invites.isEmpty)
        world.addNode(target, seed: 1)
        world.command(3, .resumeRoom(8, old))
        #expect(world.run(for: .seconds(5)) { isEvicted(world, 3) })
        #expect(connections(world, 3) == 0)
    }

    @Test("a member that missed an admission connects to the guest without the inviter")
    func missedAdmission() throws {
        let world = try EngineWorld.room(2)
        world.passes = { $0 != 0 && $1 != 0 }
        world.addNode(2, seed: 1)
        world.run(.seconds(3))
        world.command(1, .openInvite(60))
        world.command(2, .join(61, .code(try #require(world.code(of: 60)), near: nil)))
        #expect(world.run { world.joined(2, 61) })
        world.passes = { $0 != 1 && $1 != 1 }
        #expect(world.run(for: .seconds(20)) { view(world, 0) == [key(world, 0), key(world, 2)] })
    }

    @Test("a copy of a member that has left is told so")
    func restoredAfterLeaving() throws {
        let world = try EngineWorld.room(2)
        let old = try record(world, 1)
        world.command(1, .leaveRoom(7, isFinal: true))
        world.run(.seconds(1))
        world.command(1, .resumeRoom(8, old))
        #expect(world.run(for: .seconds(2)) { isEvicted(world, 1) })
    }

    @Test("a member that missed two rotations returns without an invitation")
    func offline() throws {
        let world = try EngineWorld.room(4)
        world.command(0, .remove(7, key(world, 3)))
        let old = try record(world, 1)
        world.command(1, .leaveRoom(8))
        world.run(.seconds(1))
        world.command(0, .remove(9, key(world, 2)))
        world.command(1, .resumeRoom(10, old))
        #expect(world.run(for: .seconds(2)) { view(world, 1) == [key(world, 0), key(world, 1)] })
        #expect(try record(world, 1).secret.counter == 3)
    }

    @Test("when two sides of a split remove each other, both removals hold")
    func mutual() throws {
        let world = try EngineWorld.room(4)
        world.passes = { $0 / 2 == $1 / 2 }
        world.run(.seconds(2))
        world.command(0, .remove(7, key(world, 2)))
        world.command(2, .remove(7, key(world, 0)))
        world.run(.seconds(2))
        world.passes = { _, _ in true }
        let stayers: Set = [key(world, 1), key(world, 3)]
        #expect(world.run { view(world, 1) == stayers && view(world, 3) == stayers })
        #expect(world.run { isEvicted(world, 0) && isEvicted(world, 2) })
        #expect(try record(world, 1).secret.isEqual(to: record(world, 3).secret))
    }

    @Test("a new invitation brings a removed key back")
    func invitedAgain() throws {
        let world = try EngineWorld.room(3)
        world.command(0, .remove(7, key(world, 2)))
        world.run(.seconds(1))
        world.command(0, .openInvite(8))
        world.command(2, .join(9, .code(try #require(world.code(of: 8)), near: nil)))
        #expect(world.run { (0..<3).allSatisfy { view(world, $0).count == 3 } })
    }

    @Test(
        "either member of a majority room of two can remove the other and go on",
        arguments: 0..<2
    )
    func pair(author: Int) throws {
        let world = EngineWorld(nodes: 2)
        world.command(0, .createRoom(1, name: "den", policy: .majority))
        world.command(0, .openInvite(2))
        world.command(1, .join(3, .code(try #require(world.code(of: 2)), near: nil)))
        #expect(world.run { world.joined(1, 3) })
        world.command(author, .remove(7, key(world, 1 - author)))
        world.run(.seconds(3))
        #expect(isEvicted(world, 1 - author))
        #expect(world.nodes[author].engine.status.role == .leader)
    }
}
