import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshFaults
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

    /// Joins, and resumes the room if the guest is told to; returns whether the guest got in.
    private func join(
        _ world: EngineWorld,
        _ request: UInt64,
        _ code: InviteCode,
        stored: [RoomID]
    )
        -> Bool
    {
        func granted() -> RoomRecord? {
            world.first(1) {
                if case .invitedBack(request, let record) = $0 { record } else { nil }
            }
        }
        func hasEnded() -> Bool {
            world.joined(1, request)
                || world.count(1) { if case .joinFailed(request, _) = $0 { true } else { false } }
                    > 0
        }
        world.command(1, .join(request, .code(code, near: world.nodes[0].address), stored: stored))
        #expect(world.run(for: .seconds(90)) { hasEnded() || granted() != nil })
        if var record = granted() {
            record.policy = world.nodes[0].engine.policy
            world.command(1, .resumeRoom(request, record, state: nil))
            #expect(world.run(for: .seconds(90), until: hasEnded))
        }
        return world.joined(1, request)
    }

    @Test(
        "a join that fails on a bad link succeeds on a good one",
        arguments: 1...400
    )
    func badLink(seed: Int) throws {
        let world = EngineWorld(nodes: 2, seed: UInt64(seed))
        world.hasMulticast = false
        world.command(
            0,
            .createRoom(1, name: "den", policy: seed % 2 == 0 ? .available : .majority)
        )
        world.run(.milliseconds(100))
        let room = try #require(world.nodes[0].engine.roster?.secret.room)
        for round in 0..<3 {
            let request = UInt64(10 + 10 * round)
            world.command(0, .openInvite(request))
            let code = try #require(world.code(of: request))
            let stored = round == 2 ? [room] : []
            if seed % 4 < 2 {
                var conditions = LinkConditions()
                conditions.loss = try #require(LossModel.bursts(mean: 0.3, burst: 6))
                world.network.faults.setAll(conditions)
            } else {
                // The link fails in one or both directions, at each step of the join in turn.
                let cut = world.sent.count + seed / 12
                world.passes = { [unowned world] from, _ in
                    world.sent.count <= cut || from == seed % 3
                }
            }
            let isIn = join(world, request, code, stored: stored)
            (world.loss, world.passes) = (0, { _, _ in true })
            try #require(
                isIn || join(world, request + 1, code, stored: stored),
                "round \(round)"
            )
            world.run(.seconds(seed % 5 == 0 ? 0 : 5))
            world.command(1, .leaveRoom(request + 2, isFinal: true))
            try #require(world.run { world.nodes[1].engine.roster == nil })
        }
    }

    @Test("a join outlasts an outage of four seconds at any of its steps", arguments: 0...12, 0...1)
    func outage(step: Int, form: Int) throws {
        let world = try EngineWorld.room(1)
        world.addNode(1, seed: 1)
        world.hasMulticast = false
        world.command(0, .openInvite(5))
        let invite = try #require(world.nodes[0].engine.invites.first)
        let (cut, end) = (world.sent.count + step, world.now + .seconds(4))
        world.passes = { [unowned world] _, _ in world.sent.count <= cut || world.now >= end }
        let target: JoinTarget = form == 0 ? .code(invite.code, near: nil) : .link(invite.link)
        world.command(1, .join(6, target, at: [world.nodes[0].address]))
        #expect(world.run { world.joined(1, 6) })
    }

    @Test("the inviter sees the reservation, and can revoke it")
    func revoked() throws {
        let (world, code) = try failedJoin()
        #expect(world.nodes[0].engine.reservedInvites.map(\.code.slot) == [code.slot])
        world.command(0, .closeInvites(slot: code.slot))
        world.command(1, .join(7, .code(code, near: nil)))
        #expect(!world.run(for: .seconds(40)) { world.joined(1, 7) })
    }

    @Test("another guest with the same code stays out")
    func otherGuest() throws {
        let (world, code) = try failedJoin()
        world.command(2, .join(7, .code(code, near: nil)))
        #expect(world.run(for: .seconds(40)) { hasFailed(world, 2) })
        #expect(world.nodes[0].engine.roster?.members.count == 2)
    }
}
