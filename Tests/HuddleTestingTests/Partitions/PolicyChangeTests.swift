import Huddle
import HuddleTesting
import Testing

@Suite("A room's policy")
@MainActor
struct PolicyChangeTests {
    private func policies(of rooms: [Room]) async -> [PartitionPolicy] {
        var all: [PartitionPolicy] = []
        for room in rooms { all.append(await room.policy) }
        return all
    }

    @Test(
        "a change decides whether a cut-off side accepts writes",
        arguments: MarkedRoom.Write.allCases
    )
    func change(kind: MarkedRoom.Write) async throws {
        let marked = try await MarkedRoom(kind)
        let room = marked.room
        #expect(await policies(of: room.rooms) == [.majority, .majority, .majority])
        for (number, policy) in [(1, .available), (2, .majority)] as [(UInt8, PartitionPolicy)] {
            try await room.run(as: 1) { _ in try await room.rooms[1].setPolicy(policy) }
            await room.advance(1)
            #expect(await policies(of: room.rooms) == [policy, policy, policy])
            await room.cutOff(2)
            let error = try await marked.attempt(number, as: 2)
            #expect(error?.kind == (policy == .available ? nil : marked.refusal))
            #expect(await marked.marks[2].contains(number) == (policy == .available))
            try await room.heal()
        }
    }

    @Test("a minority cannot change it", arguments: [PartitionPolicy.majority, .available])
    func minority(policy: PartitionPolicy) async throws {
        let room = try await TestRoom(of: 3, policy: policy)
        await room.cutOff(2)
        let error = try await room.failure(as: 2) { _ in
            try await room.rooms[2].setPolicy(policy == .available ? .majority : .available)
        }
        #expect(error?.kind == .suspended && error?.mayTakeEffect == false)
        try await room.heal()
        #expect(await policies(of: room.rooms) == [policy, policy, policy])
    }

    @Test("a change reaches a member that was absent, and survives a power cut of all members")
    func lasting() async throws {
        let room = try await TestRoom(of: 3, isDurable: true)
        await room.members[2].cutPower()
        try await room.run(as: 1) { _ in try await room.rooms[1].setPolicy(.available) }
        for member in room.members { await member.cutPower() }
        var restarted: [SimulatedParticipant] = []
        for member in room.members { restarted.append(try await room.simulation.restart(member)) }
        try await room.heal()
        for member in restarted { #expect(await member.node.room?.policy == .available) }

        // Alone after another restart, the member knows the policy only from its own disk.
        for member in restarted { await member.cutPower() }
        let alone = try await room.simulation.restart(restarted[2])
        await room.advance(10)
        try await alone.run {
            _ = try await #require(await alone.node.room).shared.values.set("key", to: [1])
        }
    }

    @Test("a member that missed the change to majority cannot undo a final write")
    func missedChange() async throws {
        let room = try await TestRoom(of: 3, policy: .available)
        await room.cutOff(0)
        try await room.run(as: 1) { session in
            try await room.rooms[1].setPolicy(.majority)
            try await session.values.set("seat", to: [1], if: .absent)
        }
        try await room.run(as: 0) { try await $0.values.set("seat", to: [0], if: .absent) }
        try await room.heal()
        #expect(await policies(of: room.rooms) == [.majority, .majority, .majority])
        for session in room.sessions { #expect(await session.values["seat"]?.bytes == [1]) }
    }

    @Test(
        "after the survivor timeout a side accepts writes, and the timeout begins anew in the next partition",
        arguments: [MarkedRoom.Write.conditionalValue, .command]
    )
    func survivor(kind: MarkedRoom.Write) async throws {
        let marked = try await MarkedRoom(kind, policy: .majority(survivor: .seconds(40)))
        let room = marked.room
        await room.cutOff(2)
        #expect(try await marked.attempt(1, as: 2)?.kind == marked.refusal)
        await room.advance(40)
        #expect(await room.rooms[2].view?.suspension == nil)
        #expect(try await marked.attempt(2, as: 2) == nil)
        #expect(try await marked.attempt(3, as: 0) == nil)
        try await room.heal()
        await room.cutOff(2)
        #expect(try await marked.attempt(4, as: 2)?.kind == marked.refusal)
        try await room.heal()
        #expect(await marked.marks == [[2, 3], [2, 3], [2, 3]])
    }
}
