import MeshCrypto
import MeshEngine
import MeshTransport
import MeshWire
import Testing

@Suite("An invitation that outlasts its process")
struct LastingInviteTests {
    private func room() throws -> (world: EngineWorld, code: InviteCode) {
        let world = try EngineWorld.room(1)
        for number in 1...2 { world.addNode(number, seed: 1) }
        world.command(0, .openInvite(5, uses: 2, isLasting: true))
        return (world, try #require(world.code(of: 5)))
    }

    private func invites(_ world: EngineWorld) throws -> LastingInvites {
        let invites = world.nodes[0].engine.lastingInvites
        return try #require(invites)
    }

    @Test("a guest is let in only when its use is stored")
    func writeAhead() throws {
        let (world, code) = try room()
        let before = try invites(world)
        world.command(1, .join(6, .code(code, near: nil)))
        world.run(.seconds(1))
        let counted = try invites(world)
        #expect(counted.entries.map(\.link.usesLeft) == [1])
        world.command(0, .invitesStored(revision: before.revision))
        #expect(!world.run(for: .seconds(1)) { world.joined(1, 6) })
        let members = world.nodes[0].engine.roster?.members.count
        #expect(members == 1)

        world.command(0, .invitesStored(revision: counted.revision))
        #expect(world.run { world.joined(1, 6) })
        world.run(.seconds(1))
        let link = try #require(try invites(world).entries.first).link
        #expect(link.usesLeft == 1 && link.reserved.isEmpty)
    }

    @Test("a guest that waits for the disk stays out if the invitation is closed meanwhile")
    func revocation() throws {
        let (world, code) = try room()
        world.command(1, .join(6, .code(code, near: nil)))
        world.run(.seconds(1))
        let counted = try invites(world)
        world.command(0, .closeInvites())
        world.command(0, .invitesStored(revision: counted.revision))
        #expect(!world.run(for: .seconds(30)) { world.joined(1, 6) })
        #expect(try invites(world).entries.isEmpty)
    }
}
