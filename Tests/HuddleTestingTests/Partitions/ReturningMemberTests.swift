import Huddle
import HuddleTesting
import Testing

@Suite("Members that stop and return")
@MainActor
struct ReturningMemberTests {
    @Test(
        "a room without disks is primary again when all its members are back, and not before",
        arguments: [2, 3, 4]
    )
    func withoutDisks(count: Int) async throws {
        let room = try await TestRoom(of: count)
        let survivor = count - 1
        try await room.run(as: survivor) { try await $0.values.set("before", to: [1]) }
        for member in room.members.dropLast() { await member.kill() }
        for member in room.members.dropLast() {
            await room.advance(10)
            #expect(await room.rooms[survivor].view?.isPrimary == false)
            let error = try await room.failure(as: survivor) {
                try await $0.values.set("early", to: [1])
            }
            #expect(error?.kind == .suspended)
            _ = try await room.simulation.restart(member)
        }
        await room.advance(10)
        let view = try #require(await room.rooms[survivor].view)
        #expect(view.isPrimary && view.members.count == count)
        try await room.run(as: survivor) { session in
            try await session.values.set("after", to: [1])
            #expect(await session.values.all.map(\.key) == ["after", "before"])
            try await session.end()
        }
    }

    @Test("a member that has forgotten a write does not form a majority without those who have it")
    func forgottenWrite() async throws {
        let room = try await TestRoom(of: 3)
        await room.cutOff(2, waiting: 0)
        try await room.run(as: 0) { try await $0.values.set("seat", to: [0], if: .absent) }
        await room.members[0].kill()
        await room.cutOff(1, waiting: 0)
        _ = try await room.simulation.restart(room.members[0])
        await room.advance(20)
        let error = try await room.failure(as: 2) {
            try await $0.values.set("seat", to: [2], if: .absent)
        }
        #expect(error?.kind == .suspended)
        try await room.heal()
        #expect(try await room.run(as: 2) { try await $0.values.current("seat")?.bytes } == [0])
    }

    @Test(
        "a session's values outlast their temporary writer if the room has a durable member",
        arguments: [false, true]
    )
    func temporaryWriter(isKilled: Bool) async throws {
        let room = try await TestRoom(of: 1, isDurable: true)
        let writer = try await room.simulation.participant("container")
        try await writer.run {
            _ = try await Room.current().standingSession("results").values.set("job", to: [7])
        }
        if isKilled { await writer.kill() } else { try await writer.stop() }
        await room.advance(120)
        await room.members[0].cutPower()
        let server = try await room.simulation.restart(room.members[0])
        await room.advance(10)
        let value = try await server.run {
            try await Room.current().standingSession("results").values.current("job")
        }
        #expect(value?.bytes == [7])
    }
}
