import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("The log and the arbiter under faults")
struct LogAndArbiterTests {
    @Test("a host that is cut off and its stand-in do not both sell a seat")
    func staleDecision() async throws {
        let stage = try await Stage(3)
        let isCut = Box(false)
        for index in 0..<3 {
            try await stage.run(index) { session in
                await session.arbiter.decide { @MainActor move in
                    if !exchange(&isCut.value, with: true) {
                        stage.simulation.network.partition([stage.members[0]])
                    }
                    return await session.log.entries.isEmpty
                        ? .accept(move.payload) : .refuse("sold")
                }
            }
        }
        let first = try await stage.start(0) { try await $0.arbiter.propose([0]) }
        await stage.advance(0.5)
        try await stage.run(2) { try await $0.arbiter.propose([2]) }
        try await stage.heal()
        await #expect(throws: ArbiterError.refused("sold")) { try await first.value }
        #expect(try await stage.run(1) { await $0.log.entries.map(\.payload) } == [[2]])
    }

    @Test("a slow decision is made again after an append, and steady appends do not block it")
    func slowDecision() async throws {
        let stage = try await Stage(2)
        let interruptions = Box(1)
        try await stage.run(0) { session in
            await session.arbiter.decide { @MainActor _ in
                let seen = await session.log.entries.count
                interruptions.value -= 1
                if interruptions.value >= 0 { _ = try? await session.log.append([]) }
                return .accept([UInt8(seen)])
            }
        }
        #expect(try await stage.run(1) { try await $0.arbiter.propose([]).payload } == [1])
        interruptions.value = .max
        #expect(try await stage.run(1) { try await $0.arbiter.propose([]).index } == 6)
    }

    @Test("a log without values survives a power cut of all members", arguments: [1, 3])
    func powerCut(count: Int) async throws {
        let stage = try await Stage(count, isDurable: true)
        try await stage.run(0) { for number: UInt8 in 0..<3 { try await $0.log.append([number]) } }
        try await stage.cutPowerAndRestartAll()
        #expect(try await stage.run(0) { await $0.log.entries.map(\.payload) } == [[0], [1], [2]])
    }

    /// The log keeps 16 of these entries.
    @Test(
        "a reader never keeps a lost entry without a gap or an end",
        arguments: [(3, 5), (10, 20), (20, 20), (20, 0), (4, 20), (3, 30)]
    )
    func rollback(counts: (lost: Int, won: Int)) async throws {
        let stage = try await Stage(3, .available)
        let entries = Box<[LogEntry]>([])
        let isWarned = Box(false)
        try await stage.start(2) { session in
            for await change in await session.log.changes() {
                if case .rolledBack(let ids) = change {
                    entries.value.removeAll { ids.contains($0.id) }
                }
                guard case .confirmed(let entry) = change else { continue }
                guard entry.index == entries.value.count else { break }
                entries.value.append(entry)
            }
            isWarned.value = true
        }
        await stage.isolate(2)
        for (index, count) in [(2, counts.lost), (0, counts.won)] {
            try await stage.run(index) {
                for _ in 0..<count {
                    try await $0.log.append(Array(repeating: UInt8(index), count: 16_000))
                }
            }
        }
        try await stage.heal()
        #expect(isWarned.value == (max(counts.lost, counts.won) > 16))
        #expect(
            isWarned.value
                || entries.value.map { $0.payload[0] } == Array(repeating: 0, count: counts.won)
        )
    }
}
