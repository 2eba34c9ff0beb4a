import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshTransport
import MeshWire
import Testing

@Suite("An invitation whose answer is lost")
struct InvitationRetryTests {
    /// Node 1 uses up an invitation of node 0, and hears nothing more until its join has failed.
    private func failedJoin() throws -> (world: EngineWorld, code: InviteCode) {
        let world = try EngineWorld.room(1)
        for number in 1...2 { world.addNode(number, seed: 1) }
        world.command(0, .openInvite(5))
        let code = try #require(world.code(of: 5))
        world.passes = { [unowned world] from, _ in from != 0 || uses(world) == 0 }
        world.command(1, .join(6, .code(code, near: nil)))
        #expect(world.run(for: .seconds(40)) { hasFailed(world, 1) })
        #expect(uses(world) == 1 && world.nodes[0].engine.invites.isEmpty)
        world.passes = { _, _ in true }
        return (world, code)
    }

    private func uses(_ world: EngineWorld) -> Int {
        world.count(0) { if case .inviteUsed = $0 { true } else { false } }
    }

    private func hasFailed(_ world: EngineWorld, _ index: Int) -> Bool {
        world.count(index) { if case .joinFailed = $0 { true } else { false } } > 0
    }

    @Test("the same guest may try again, until it is in")
    func sameGuest() throws {
        let (world, code) = try failedJoin()
        world.command(1, .join(7, .code(code, near: nil)))
        #expect(world.run { world.joined(1, 7) })
        #expect(uses(world) == 1)
        world.command(1, .leaveRoom(8, isFinal: true))
        world.run(.seconds(5))
        world.command(1, .join(9, .code(code, near: nil)))
        #expect(!world.run(for: .seconds(40)) { world.joined(1, 9) })
    }

    @Test(
        "a member that left unheard can return while its inviter still dials it",
        arguments: 1...200
    )
    func inviterStillDials(seed: Int) throws {
        let world = EngineWorld(nodes: 3, seed: UInt64(seed), delay: .microseconds(100))
        func join(_ guest: Int, _ request: UInt64) throws -> Bool {
            world.command(0, .openInvite(request))
            world.command(
                guest,
                .join(request, .code(try #require(world.code(of: request)), near: nil))
            )
            return world.run(for: .seconds(3)) { world.joined(guest, request) }
        }
        world.command(0, .createRoom(1, name: "den", policy: .majority))
        world.run(.milliseconds(100))
        try #require(try join(1, 2) && join(2, 3))
        world.passes = { $0 != 2 && $1 != 2 }
        world.run(.seconds(2) + .milliseconds(7 * seed))
        world.command(2, .leaveRoom(4, isFinal: true))
        try #require(world.run { world.nodes[2].engine.room == nil })
        world.run(.milliseconds(seed % 8 * 30))
        world.passes = { _, _ in true }
        #expect(try join(2, 5))
    }

    @Test("another guest with the same code stays out")
    func otherGuest() throws {
        let (world, code) = try failedJoin()
        world.command(2, .join(7, .code(code, near: nil)))
        #expect(world.run(for: .seconds(40)) { hasFailed(world, 2) })
        #expect(world.nodes[0].engine.roster?.members.count == 2)
    }
}
