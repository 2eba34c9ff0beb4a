import GroupActivities
import Huddle
import HuddleTesting
import Testing

@Suite("Handles, and calls that must not hang or do nothing")
@MainActor
struct HandleTests {
    class Animal: Codable, @unchecked Sendable { var legs = 4 }
    final class Dog: Animal, @unchecked Sendable {}

    @Test("the handles of one membership do nothing in the next")
    func stale() async throws {
        let room = try await TestRoom(of: 2)
        let link = try await room.run(as: 0) { _ in try await room.rooms[0].invite().link }
        let reader = await room.sessions[0].messages()
        try await room.run(as: 1) { old in
            try await room.rooms[1].leave()
            let new = try await old.node.join(Invitation(link)).standingSession("test")
            await #expect(throws: MessengerError.sessionInvalidated) { try await old.send([1]) }
            #expect(throws: PostError.rejected(.sessionInvalidated)) { try old.post([1]) }
            await #expect(throws: ValueError.self) { try await old.values.set("key", to: [1]) }
            await #expect(throws: HuddleError.self) { try await old.end() }
            await #expect(throws: HuddleError.self) { try await room.rooms[1].leave() }
            #expect(await old.participants.isEmpty)
            for await _ in await old.messages() { Issue.record("an old handle read a message") }
            try await new.send([2])
        }
        #expect(reader.drain().map(\.payload) == [[2]])
    }

    @Test("the shared session takes writes as soon as the room is entered")
    func shared() async throws {
        let room = try await TestRoom(of: 2)
        let link = try await room.run(as: 0) { _ in try await room.rooms[0].invite().link }
        try await room.run(as: 1) { session in
            try await room.rooms[1].leave()
            let own = try await session.node.createRoom(named: "own")
            try await own.shared.values.set("key", to: [1])
            try await own.leave()
            try await session.node.join(Invitation(link)).shared.values.set("key", to: [2])
        }
        #expect(await room.rooms[0].shared.values["key"]?.bytes == [2])
    }

    @Test("readers of a session that ended long ago finish")
    func longAgo() async throws {
        let room = try await TestRoom(of: 1)
        let count = try await room.run(as: 0) { first in
            try await first.end()
            for _ in 0..<80 { try await room.rooms[0].start("round").end() }
            var count = 0
            for await _ in await first.messages() { count += 1 }
            for await _ in await first.values.changes() { count += 1 }
            for await _ in await first.participantChanges() { count += 1 }
            for await _ in await first.log.changes() { count += 1 }
            for await _ in await first.latest("name").changes() { count += 1 }
            for await _ in await first.hostChanges() { count += 1 }
            return count
        }
        #expect(count == 0)
    }

    @Test("the arbiter's log reader can propose")
    func proposalFromReader() async throws {
        let room = try await TestRoom(of: 2)
        await room.sessions[0].arbiter.decide { .accept($0.payload) }
        let bot = try await room.start(as: 0) { session in
            var entries: [[UInt8]] = []
            for await case .confirmed(let entry) in await session.log.changes() {
                entries.append(entry.payload)
                guard entries.count == 1 else { break }
                try await session.arbiter.propose([2])
            }
            return entries
        }
        try await room.run(as: 1) { try await $0.arbiter.propose([1]) }
        let start = room.simulation.elapsed
        #expect(try await room.result(of: bot) == [[1], [2]])
        #expect(room.simulation.elapsed - start < .seconds(1))
    }

    @Test(
        "an activity that is ended outside the primary side ends here at once, and there after the merge"
    )
    func endInMinority() async throws {
        let room = try await TestRoom(of: 3)
        let groups = try await startActivity(in: room)
        room.network.partition([room.members[2]])
        await room.advance(3)
        try await room.run(as: 2) { _ in groups[2].end() }
        await room.advance(1)
        #expect(groups.map { $0.state == .joined } == [true, true, false])
        room.network.heal()
        await room.advance(10)
        #expect(groups.allSatisfy { $0.state != .joined })
    }

    @Test("a subclass reaches the reader of the type that it was sent as")
    func subclass() async throws {
        let room = try await TestRoom(of: 2)
        let groups = try await startActivity(in: room)
        let reader = try await room.start(as: 1) { _ -> Int? in
            let messenger = GroupSessionMessenger(session: groups[1])
            for await (animal, _) in messenger.messages(of: Animal.self) { return animal.legs }
            return nil
        }
        try await room.run(as: 0) { _ in
            try await GroupSessionMessenger(session: groups[0]).send(Dog() as Animal)
        }
        #expect(try await room.result(of: reader) == 4)
    }

    @Test("long names of standing sessions are told apart")
    func longNames() async throws {
        let room = try await TestRoom(of: 2)
        let stem = String(repeating: "n", count: 247)
        func session(_ name: String, of index: Int) async throws -> SessionID {
            try await room.run(as: index) { _ in
                try await room.rooms[index].standingSession(name).id
            }
        }
        let first = try await session(stem + "a", of: 0)
        #expect(try await session(stem + "a", of: 1) == first)
        #expect(try await session(stem + "b", of: 1) != first)
        await #expect(throws: HuddleError.self) { try await session(stem + "ab", of: 1) }
    }

    private func startActivity(in room: TestRoom) async throws -> [GroupSession<Canvas>] {
        try await room.run(as: 0) { _ in _ = try await Canvas().activate() }
        var groups: [GroupSession<Canvas>] = []
        for member in room.members {
            let group = try await member.offeredSession()
            try await member.run { group.join() }
            groups.append(group)
        }
        await room.advance(1)
        return groups
    }
}
