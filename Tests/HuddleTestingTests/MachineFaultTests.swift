import Huddle
import HuddleTesting
import Testing

@Suite("Restarts, pauses, one-way cuts and power cuts")
@MainActor
struct MachineFaultTests {
    @Test("a restarted participant has the same key and resumes the room")
    func restart() async throws {
        let room = try await TestRoom(of: 3)
        try await room.run(as: 0) { try await $0.values.set("key", to: [1]) }
        let again = try await room.simulation.restart(room.members[2])
        #expect(again.node.id == room.members[2].node.id && room.members[2].isGone)
        try await room.simulation.settle(within: .seconds(10))
        let value = try await again.run {
            try await again.node.room?.standingSession("test").values.current("key")
        }
        #expect(value?.bytes == [1])
        #expect(await room.rooms[0].members.map(\.isPresent) == [true, true, true])
    }

    @Test(
        "acknowledged writes survive a power cut of all members if they are durable",
        arguments: [true, false]
    )
    func powerCut(isDurable: Bool) async throws {
        let room = try await TestRoom(of: 3, isDurable: isDurable)
        try await room.run(as: 1) { _ in try await room.rooms[1].shared.values.set("key", to: [1]) }
        for member in room.members { await member.cutPower() }
        var restarted: [SimulatedParticipant] = []
        for member in room.members { restarted.append(try await room.simulation.restart(member)) }
        await room.advance(20)
        for member in restarted {
            let resumed = try #require(await member.node.room)
            #expect(await resumed.shared.values["key"]?.bytes == (isDurable ? [1] : nil))
        }
    }

    @Test("a paused participant is away, and reads its messages afterwards")
    func pause() async throws {
        let room = try await TestRoom(of: 3)
        let reader = await room.sessions[2].messages()
        room.members[2].pause(for: .seconds(5))
        try room.sessions[0].post([1])
        await room.advance(4)
        #expect(reader.drain().isEmpty)
        #expect(await room.rooms[0].members.map(\.isPresent) == [true, true, false])
        await room.advance(5)
        #expect(reader.drain().map(\.payload) == [[1]])
        #expect(await room.rooms[0].members.map(\.isPresent) == [true, true, true])
    }

    @Test("a call that waits for a paused node returns when the simulation ends")
    func endDuringPause() async throws {
        let call: Task<Bool, Never>
        do {
            let room = try await TestRoom(of: 2)
            let node = room.members[1].node
            room.members[1].pause(for: .seconds(60))
            call = Task { await node.room != nil }
            await room.advance(1)
        }
        #expect(await call.value == false)
    }

    @Test("a one-way partition drops one direction until it is healed")
    func cut() async throws {
        let room = try await TestRoom(of: 2)
        var readers: [MailboxSequence<Message>] = []
        for session in room.sessions { readers.append(await session.messages(mode: .unreliable)) }
        room.network.partition(from: room.members[0], to: room.members[1])
        for session in room.sessions { try session.post([1], mode: .unreliable) }
        await room.advance(0.1)
        #expect(readers.map { $0.drain().count } == [1, 0])
        room.network.heal()
        await room.advance(2)
        for session in room.sessions { try session.post([2], mode: .unreliable) }
        await room.advance(0.1)
        #expect(readers.map { $0.drain().count } == [1, 1])
    }

    @Test("a minority refuses writes, and its error suggests no shell command to a program")
    func policy() async throws {
        let room = try await TestRoom(of: 3)
        room.network.partition([room.members[2]])
        await room.advance(3)
        try await room.run(as: 0) { try await $0.values.set("key", to: [1]) }
        let error = await #expect(throws: ValueError.self) {
            try await room.run(as: 2) { try await $0.values.set("key", to: [2]) }
        }
        guard case .failed(let cause) = try #require(error) else { throw CancellationError() }
        #expect(cause.kind == .suspended)
        #expect(cause.hint?.contains("huddle ") != true)
    }
}
