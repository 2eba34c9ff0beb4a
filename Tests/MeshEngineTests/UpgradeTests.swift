import MeshConsensus
import MeshEngine
import MeshMessaging
import MeshSession
import MeshTransport
import MeshWire
import Testing

@Suite("Upgrading one node at a time")
struct UpgradeTests {
    private let next = FeatureSet(level: FeatureLevel(number: 2), renumbering: .insert)
    private let session = SessionID(Array(1...16)) ?? .zero

    private func record(_ world: EngineWorld, _ index: Int) throws -> RoomRecord {
        let records = world.nodes[index].events.compactMap {
            if case .roomRecord(let record) = $0 { record } else { nil }
        }
        return try #require(records.last)
    }

    /// Stops a node, and resumes its room with these features.
    private func install(_ features: FeatureSet, on index: Int, in world: EngineWorld) throws {
        world.run(.seconds(1))
        let record = try record(world, index)
        world.command(index, .leaveRoom(8))
        world.run(.seconds(1))
        world.restart(index, features: features)
        world.command(index, .resumeRoom(9, record))
        world.run(.seconds(8))
    }

    private func levels(_ world: EngineWorld) -> [UInt8?] {
        world.nodes.map { $0.engine.room?.level.number }
    }

    private func laggards(_ world: EngineWorld, seenBy index: Int) -> [Int: UInt8?] {
        let members = world.nodes[index].engine.levelStatus?.heldBackBy ?? []
        return Dictionary(
            uniqueKeysWithValues: members.map { member in
                (
                    world.nodes.firstIndex { $0.engine.process.nodeID == member.node } ?? -1,
                    member.supported?.number
                )
            }
        )
    }

    private func isToldToUpgrade(_ world: EngineWorld, _ index: Int) -> Bool {
        world.count(index) {
            switch $0 {
            case .joinFailed(_, .outdated(next.level)), .roomPhase(.left(.outdated(next.level))):
                true
            default: false
            }
        } > 0
    }

    private func submit(
        _ command: RoomCommand,
        on index: Int,
        in world: EngineWorld
    ) -> CommandResult? {
        let request = RequestID(1000 + world.nodes[index].events.count)
        world.command(index, .submit(request, command, session: session, level: .majority))
        world.run(.seconds(1))
        return world.first(index) {
            if case .completed(request, .success(let done)) = $0 { done.result } else { nil }
        }
    }

    private func useNextLevel(on index: Int, in world: EngineWorld) -> CommandResult? {
        _ = submit(
            .startSession(SessionBlueprint(activity: Activity(identifier: "a"))),
            on: index,
            in: world
        )
        _ = submit(.join(nonce: 1), on: index, in: world)
        return submit(.insert(key: "k", element: [1]), on: index, in: world)
    }

    private func invite(_ guest: Int, by host: Int, in world: EngineWorld) throws {
        let request = RequestID(60 + guest)
        world.command(host, .openInvite(request))
        world.command(guest, .join(2, .code(try #require(world.code(of: request)), near: nil)))
        world.run(.seconds(8))
    }

    @Test(
        "the level waits for the last member, new entries wait for the level, and a downgrade works"
    )
    func rolling() throws {
        let world = try EngineWorld.room(3)
        #expect(laggards(world, seenBy: 0).isEmpty)
        try install(next, on: 0, in: world)
        try install(next, on: 1, in: world)
        #expect(levels(world) == [1, 1, 1])
        for index in 0..<3 { #expect(laggards(world, seenBy: index) == [2: 1]) }
        #expect(useNextLevel(on: 0, in: world) == .refused(.upgradeNeeded(type: 0x224)))
        try install(.current, on: 1, in: world)
        try install(next, on: 2, in: world)
        #expect(levels(world) == [1, 1, 1])
        #expect(laggards(world, seenBy: 0) == [1: 1])
        try install(next, on: 1, in: world)
        #expect(levels(world) == [2, 2, 2])
        #expect(laggards(world, seenBy: 0).isEmpty)
        #expect(try record(world, 2).level == next.level)
        _ = useNextLevel(on: 0, in: world)
        #expect(world.nodes[1].engine.room?.session(session)?.values["k"]?.content == .set([[1]]))
    }

    @Test("a member that is out of reach holds the level back, even if it was seen upgraded")
    func offline() throws {
        let world = try EngineWorld.room(3)
        try install(next, on: 2, in: world)
        world.passes = { $0 != 2 && $1 != 2 }
        try install(next, on: 0, in: world)
        try install(next, on: 1, in: world)
        #expect(levels(world) == [1, 1, 1])
        #expect(laggards(world, seenBy: 0) == [2: nil])
        world.passes = { _, _ in true }
        #expect(world.run { levels(world) == [2, 2, 2] })
    }

    @Test("so does a guest that only another side of a partition has admitted", arguments: 0..<2)
    func unseenGuest(host: Int) throws {
        let world = try EngineWorld.room(2)
        try install(next, on: host, in: world)
        world.addNode(2, seed: 1)
        world.passes = { $0 != 1 - host && $1 != 1 - host }
        try install(next, on: 1 - host, in: world)
        try invite(2, by: host, in: world)
        world.command(2, .leaveRoom(8))
        world.run(.seconds(2))
        world.passes = { _, _ in true }
        world.run(.seconds(20))
        #expect(world.nodes[0].engine.view?.members.count == 2)
        #expect(levels(world) == [1, 1, nil])
    }

    @Test(
        "a guest that is too old is told the level, and spends neither the invitation nor a place"
    )
    func oldGuest() throws {
        let world = try EngineWorld.room(2)
        for index in 0..<2 { try install(next, on: index, in: world) }
        world.addNode(2, seed: 1)
        try invite(2, by: 0, in: world)
        #expect(isToldToUpgrade(world, 2))
        #expect(world.nodes[0].engine.invites.count == 1)
        #expect(world.nodes[0].engine.roster?.members.count == 2)
    }

    @Test(
        "a downgraded member is told by its record, or else by a handshake",
        arguments: 0..<2,
        [false, true]
    )
    func oldMember(index: Int, isRecordOld: Bool) throws {
        let world = try EngineWorld.room(2)
        world.run(.seconds(1))
        let old = try record(world, index)
        for index in 0..<2 { try install(next, on: index, in: world) }
        let record = isRecordOld ? old : try record(world, index)
        world.restart(index, features: .current)
        world.command(index, .resumeRoom(9, record))
        world.run(.seconds(10))
        #expect(isToldToUpgrade(world, index))
        #expect(world.count(index) { if case .peer = $0 { true } else { false } } == 0)
        #expect(world.count(index) { if case .roomRecord = $0 { true } else { false } } == 0)
        world.restart(index, features: next)
        world.command(index, .resumeRoom(9, record))
        #expect(world.run { levels(world) == [2, 2] })
    }

    @Test(
        "a founder that is alone admits an old guest, unless it has used the level",
        arguments: [false, true]
    )
    func alone(usesLevel: Bool) throws {
        let world = EngineWorld(nodes: 0)
        world.addNode(0, seed: 1, features: next)
        world.addNode(1, seed: 1)
        world.command(0, .createRoom(1, name: "den"))
        world.run(.seconds(10))
        if usesLevel { _ = useNextLevel(on: 0, in: world) }
        try invite(1, by: 0, in: world)
        #expect(levels(world) == (usesLevel ? [2, nil] : [1, 1]))
        #expect(isToldToUpgrade(world, 1) == usesLevel)
        #expect((world.nodes[0].engine.room?.session(session)?.values["k"] != nil) == usesLevel)
    }
}
