import Huddle
import HuddleTesting
import Testing

@Suite("The room's updates during a merge")
@MainActor
struct MergeUpdateTests {
    @Test("the conflicts of a large merge do not displace its other updates")
    func manyConflicts() async throws {
        let room = try await TestRoom(of: 3)
        await room.cutOff(0)
        for member in [0, 1] {
            try await room.run(as: member) { session in
                for number in 0..<1100 {
                    try await session.values.set("\(number)", to: [UInt8(member)], mergeable: true)
                }
            }
        }
        let updates = await room.rooms[1].updates()
        try await room.heal()
        try await room.run(as: 1) { _ in try await room.rooms[1].leave() }

        var all: [RoomUpdate] = []
        for await update in updates { all.append(update) }
        #expect(updates.skippedCount == 0)
        #expect(all.count { if case .conflictFound = $0 { true } else { false } } == 1024)
        #expect(all.contains { if case .memberReturned = $0 { true } else { false } })
        let summaries = all.compactMap {
            if case .merged(let summary) = $0 { summary } else { nil }
        }
        #expect(summaries.map(\.conflicting) == [1100])
    }
}
