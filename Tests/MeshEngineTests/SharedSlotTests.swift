import MeshCrypto
import MeshEngine
import MeshTransport
import MeshWire
import Testing

@Suite("A code whose slot a stranger's invitation has too")
struct SharedSlotTests {
    /// Opens an invitation at node 0, and one with the same slot in a room of node 1.
    private func invite(in world: EngineWorld) throws -> InviteCode {
        for host in 0...1 { world.command(host, .createRoom(1, name: "room \(host)")) }
        try #require(world.run { world.joined(0, 1) && world.joined(1, 1) })
        world.command(0, .openInvite(2))
        let code = try #require(world.code(of: 2))
        for request in UInt64(3)...2000 {
            world.command(1, .closeInvites(slot: nil))
            world.command(1, .openInvite(request))
            if world.nodes[1].engine.invites.first?.code.slot == code.slot { break }
        }
        try #require(world.nodes[1].engine.invites.first?.code.slot == code.slot)
        return code
    }

    @Test("the guest joins the room of its inviter", arguments: UInt64(1)...10)
    func guest(seed: UInt64) throws {
        let world = EngineWorld(nodes: 3, seed: seed)
        world.command(2, .join(5, .code(try invite(in: world), near: nil)))
        #expect(world.run { world.joined(2, 5) })
        #expect(world.nodes[0].engine.roster?.members.count == 2)
    }

    @Test("a copy of the inviter's key is told why it cannot join", arguments: UInt64(1)...10)
    func copyOfInviter(seed: UInt64) throws {
        let world = EngineWorld(nodes: 2, seed: seed)
        world.addNode(0, seed: seed)
        world.command(2, .join(5, .code(try invite(in: world), near: nil)))
        world.run(.seconds(30))
        let failure = world.first(2) { if case .joinFailed(5, let why) = $0 { why } else { nil } }
        #expect(failure == .ownInvite)
    }
}
