import Huddle
import HuddleTesting
import Testing

@Suite("Final and mergeable writes on a side that is cut off")
@MainActor
struct FinalWriteTests {
    @Test(
        "a refused write never takes effect, while the primary side goes on",
        arguments: MarkedRoom.Write.allCases,
        [0, 2]
    )
    func refused(kind: MarkedRoom.Write, member: Int) async throws {
        let marked = try await MarkedRoom(kind, isDurable: true)
        await marked.room.cutOff(member)
        let error = try #require(try await marked.attempt(1, as: member))
        #expect(error.kind == marked.refusal && !error.mayTakeEffect, "\(error)")
        #expect(try await marked.attempt(2, as: 1) == nil)
        #expect(await marked.marks[member].isEmpty)
        try await marked.room.heal()
        #expect(try await marked.attempt(3, as: member) == nil)
        await marked.room.advance(40)
        #expect(await marked.marks == [[2, 3], [2, 3], [2, 3]])
    }

    @Test(
        "a write outlasts a partition that heals while it waits",
        arguments: MarkedRoom.Write.allCases
    )
    func waiting(kind: MarkedRoom.Write) async throws {
        let marked = try await MarkedRoom(kind)
        await marked.room.cutOff(2)
        let write = try await marked.room.start(as: 2) { _ in try await marked.write(1, as: 2) }
        await marked.room.advance(0.2)
        #expect(await marked.marks == [[], [], []])
        try await marked.room.heal()
        try await marked.room.result(of: write)
        #expect(await marked.marks == [[1], [1], [1]])
    }

    @Test(
        "a mergeable write is accepted at once, and merged afterward",
        arguments: MarkedRoom.Write.allCases,
        [false, true]
    )
    func mergeable(kind: MarkedRoom.Write, isDurable: Bool) async throws {
        let marked = try await MarkedRoom(kind, isDurable: isDurable)
        await marked.room.cutOff(2)
        let start = marked.room.simulation.elapsed
        #expect(try await marked.attempt(1, as: 2, mergeable: true) == nil)
        #expect(marked.room.simulation.elapsed - start < .milliseconds(500))
        #expect(try await marked.attempt(2, as: 0) == nil)
        await marked.room.advance(1)
        #expect(await marked.marks == [[2], [2], [1]])
        try await marked.room.heal()
        // The losing side's log entries are rolled back.
        let merged: [UInt8] = kind == .logEntry ? [2] : [1, 2]
        #expect(await marked.marks == [merged, merged, merged])
    }

    @Test(
        "mergeable writes do not wait behind a final one, and do not carry it along",
        arguments: MarkedRoom.Write.allCases
    )
    func mixed(kind: MarkedRoom.Write) async throws {
        let marked = try await MarkedRoom(kind)
        let room = marked.room
        await room.cutOff(2)
        #expect(try await marked.attempt(1, as: 2, mergeable: true) == nil)
        let final = try await room.start(as: 2) { _ in try await marked.write(2, as: 2) }
        let start = room.simulation.elapsed
        #expect(try await marked.attempt(3, as: 2, mergeable: true) == nil)
        #expect(room.simulation.elapsed - start < .milliseconds(500))
        let error = try #require(try await room.failure(as: 2) { _ in try await final.value })
        #expect(error.kind == marked.refusal && !error.mayTakeEffect, "\(error)")
        #expect(await marked.marks == [[], [], [1, 3]])
        #expect(try await marked.attempt(4, as: 0) == nil)
        try await room.heal()
        let merged: [UInt8] = kind == .logEntry ? [4] : [1, 3, 4]
        #expect(await marked.marks == [merged, merged, merged])
    }

    /// A link takes 5 ms, so the cut loses either the write or its acknowledgment.
    @Test(
        "a final write in flight is not acknowledged on the cut-off side, and holds up no mergeable one",
        arguments: MarkedRoom.Write.allCases,
        [(0, 0.0), (0, 0.002), (2, 0.0), (2, 0.007)]
    )
    func inFlight(kind: MarkedRoom.Write, cut: (member: Int, delay: Double)) async throws {
        let marked = try await MarkedRoom(kind)
        let room = marked.room
        let member = cut.member
        if cut.delay == 0 { await room.cutOff(member, waiting: 0) }
        let final = try await room.start(as: member) { _ in try await marked.write(1, as: member) }
        await room.advance(cut.delay)
        // A replica has one batch in flight, and sets it aside after the 3 s that it waits for the primary side.
        await room.cutOff(member, waiting: kind == .command ? 3 : 2)
        let start = room.simulation.elapsed
        #expect(try await marked.attempt(2, as: member, mergeable: true) == nil)
        #expect(room.simulation.elapsed - start < .milliseconds(500))
        let error = try #require(try await room.failure(as: member) { _ in try await final.value })
        #expect(error.kind == marked.refusal, "\(error)")
        #expect(try await marked.attempt(3, as: 1) == nil)
        try await room.heal()
        await room.advance(40)
        let marks = await marked.marks
        #expect(marks == [marks[0], marks[0], marks[0]])
        #expect(marks[0].filter { $0 != 1 } == (kind == .logEntry ? [3] : [2, 3]))
        #expect(marks[0].count { $0 == 1 } <= (error.mayTakeEffect ? 1 : 0))
    }

    @Test(
        "a conditional write in flight does not replace what the primary side has promised",
        arguments: [0, 2]
    )
    func seatInFlight(member: Int) async throws {
        let room = try await TestRoom(of: 3, isDurable: true)
        await room.cutOff(member, waiting: 0)
        let error = try await room.failure(as: member) {
            try await $0.values.set("seat", to: [0], if: .absent)
        }
        #expect(error?.kind == .suspended)
        try await room.run(as: member) { try await $0.values.set("note", to: [], mergeable: true) }
        try await room.run(as: 1) { try await $0.values.set("seat", to: [1], if: .absent) }
        try await room.heal()
        for session in room.sessions { #expect(await session.values["seat"]?.bytes == [1]) }
        #expect(await room.rooms[1].conflicts.isEmpty)
    }

    @Test("a mergeable write that conflicts with a final one loses, and is listed")
    func conflict() async throws {
        let room = try await TestRoom(of: 3)
        await room.cutOff(0)
        try await room.run(as: 1) { try await $0.values.set("seat", to: [1], if: .absent) }
        try await room.run(as: 0) {
            try await $0.values.set("seat", to: [0], if: .absent, mergeable: true)
        }
        try await room.heal()
        for session in room.sessions { #expect(await session.values["seat"]?.bytes == [1]) }
        #expect(await room.rooms[0].conflicts.map { $0.lost.map(\.content) } == [[.bytes([0])]])
    }

    @Test("a fresh read is refused, and a local one is answered")
    func reads() async throws {
        let marked = try await MarkedRoom(.value)
        let room = marked.room
        #expect(try await marked.attempt(1, as: 2) == nil)
        await room.cutOff(2)
        #expect(
            try await room.failure(as: 2) { _ = try await $0.values.current("1") }?.kind
                == .suspended
        )
        #expect(
            try await room.failure(as: 2) { _ in _ = try await marked.replicas[2].current() }?.kind
                == .suspended
        )
        #expect(await room.sessions[2].values["1"] != nil)
    }

    @Test("an ephemeral value is final only if it has a condition")
    func ephemeral() async throws {
        let room = try await TestRoom(of: 3)
        let owner = Values.Owner(on: room.members[2].node)
        await room.cutOff(2)
        try await room.run(as: 2) { try await $0.values.set("here", to: [], ownedBy: owner) }
        let error = try await room.failure(as: 2) {
            try await $0.values.set("claim", to: [], if: .absent, ownedBy: owner)
        }
        #expect(error?.kind == .suspended)
        try await room.run(as: 2) {
            try await $0.values.set("hint", to: [], if: .absent, ownedBy: owner, mergeable: true)
        }
        try await room.heal()
        #expect(await room.sessions[0].values.all.map(\.key) == ["here", "hint"])
        owner.end()
    }
}
