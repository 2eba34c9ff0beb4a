import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("Many conflicts")
struct ConflictTests {
    /// Imports the same keys on both sides of a partition, and heals it.
    private func contest(_ stage: Stage, count: Int, size: Int = 1) async throws -> Room {
        await stage.isolate(1)
        for index in 0...1 {
            try await stage.run(index) {
                let value = [UInt8](repeating: UInt8(index), count: size)
                let values = (0..<count).map { (key: "k\($0)", value: value) }
                _ = try await $0.values.import(values, isReplacing: false, mergeable: true)
            }
        }
        try await stage.heal()
        await stage.advance(5)
        return try #require(await stage.members[1].node.room)
    }

    @Test("all of them outlast a power cut, and can be paged through and acknowledged")
    func paging() async throws {
        let stage = try await Stage(2, isDurable: true)
        _ = try await contest(stage, count: 3000)
        try await stage.cutPowerAndRestartAll()
        let room = try #require(await stage.members[1].node.room)
        #expect(await room.conflictCount == 3000)
        var all: [Conflict] = []
        while case let page = await room.conflicts(after: all.last?.id, limit: 700), !page.isEmpty {
            all += page
        }
        #expect(all.map(\.key) == (0..<3000).map { "k\($0)" }.sorted())
        #expect(all.allSatisfy { $0.lost.map(\.content) == [.bytes([1])] })
        let acknowledged = try await stage.wait { [all] in try await room.acknowledge(all) }
        #expect(acknowledged == 3000)
        #expect(await room.conflictCount == 0)
    }

    @Test("one that has gained a losing value since it was read stays")
    func changedSinceRead() async throws {
        let stage = try await Stage(2)
        let room = try await contest(stage, count: 2)
        let seen = await room.conflicts
        _ = try await contest(stage, count: 1, size: 2)
        #expect(try await stage.wait { try await room.acknowledge(seen) } == 1)
        #expect(await room.conflicts.map(\.lost.count) == [2])
    }

    @Test("at 32 MiB they stop mergeable writes, and no final ones")
    func limit() async throws {
        let stage = try await Stage(2)
        _ = try await contest(stage, count: 1047, size: 16_000)
        try await stage.run(0) { try await $0.values.set("a", to: [], mergeable: true) }
        let room = try await contest(stage, count: 1047, size: 16_001)
        #expect(await room.conflicts.allSatisfy { $0.lost.count == 2 })
        let error = await #expect(throws: ValueError.self) {
            try await stage.run(0) { try await $0.values.set("a", to: [], mergeable: true) }
        }
        #expect("\(try #require(error))".contains("export and acknowledge"))
        try await stage.run(0) { try await $0.values.set("a", to: []) }
        try await stage.wait { try await room.acknowledge(room.conflicts(after: nil, limit: 10)) }
        try await stage.run(0) { try await $0.values.set("a", to: [], mergeable: true) }
    }

    @Test("imports into different sessions run side by side")
    func imports() async throws {
        let stage = try await Stage(2)
        var tasks: [Task<Int, any Error>] = []
        for index in 0...1 {
            let task = try await stage.run(index, in: "s\(index)") { session in
                Task {
                    let values = (0..<400).map {
                        (key: "k\($0)", value: [UInt8](repeating: 1, count: 4000))
                    }
                    _ = try await session.values.import(values, isReplacing: false)
                    return await session.values.usage.keyCount
                }
            }
            tasks.append(task)
        }
        for task in tasks { #expect(try await stage.wait { try await task.value } == 400) }
    }
}
