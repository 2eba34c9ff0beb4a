import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("Boundary values in the public API")
struct BoundaryTests {
    private nonisolated static let counts: [Int] = [.min, -1, 0, 1, 256, 1 << 31, 1 << 62, .max]
    private nonisolated static let durations: [Duration] =
        counts.flatMap { [.nanoseconds($0), .seconds($0)] } + [.seconds(1e19), .seconds(-1e19)]
    private nonisolated static let fractions: [Double] = [
        .nan, .infinity, -.infinity, -1, 0, .leastNonzeroMagnitude, 1, 2, .greatestFiniteMagnitude,
    ]

    private func expectWorking(_ stage: Stage) async throws {
        try await stage.heal()
        try await stage.run(0) { try await $0.values.set("after", to: [1]) }
        #expect(try await stage.run(1) { try await $0.values.current("after")?.bytes } == [1])
    }

    @Test("the largest key arrives, and larger ones are refused")
    func keys() async throws {
        let stage = try await Stage(2)
        let inbox = try await stage.run(1) { await $0.messages(mode: .unreliable) }
        try await stage.run(0) { session in
            for key: UInt64 in [1 << 62, .max] {
                await #expect(throws: MessengerError.self) {
                    try await session.sendFast([], key: key)
                }
                #expect(throws: PostError.self) {
                    try session.post([], mode: .unreliable, key: key)
                }
            }
            try await session.sendFast([1], key: 1 << 62 - 1, latest: true)
        }
        await stage.advance(1)
        #expect(inbox.drain().map(\.key) == [1 << 62 - 1])
    }

    @Test("no duration traps", arguments: durations)
    func times(_ time: Duration) async throws {
        let stage = try await Stage(2)
        let account = try await stage.run(1, in: "bank") { try await $0.replicate(Account()) }
        try await stage.run(0) { await $0.arbiter.decide { .accept($0.payload) } }
        try await stage.run(1) { session in
            try await session.withLock("free", timeout: time) { _ in }
            try? await session.send([1], deadline: time)
            try? await session.send(contentsOf: [[], [1]], confirm: .accepted, deadline: time)
            _ = try? await session.arbiter.propose([1], within: time)
            _ = try? await account.submit(.add(1), within: time)
            _ = try? await Room.current().invite(uses: 1, lifetime: time)
        }
        try await expectWorking(stage)
    }

    @Test("no interval of a sequence traps", arguments: durations)
    func intervals(_ time: Duration) async throws {
        func numbers() -> AsyncStream<Int> { AsyncStream { $0.yield(1) } }
        let readers = [
            Task {
                for try await number in numbers().debounced(for: time) { #expect(number == 1) }
            },
            Task {
                for try await number in numbers().throttled(for: time) { #expect(number == 1) }
            },
        ]
        try await Task.sleep(for: .milliseconds(20))
        for reader in readers {
            reader.cancel()
            try await reader.value
        }
    }

    @Test("no duration of a simulation traps", arguments: durations)
    func simulatedTimes(_ time: Duration) async throws {
        let faults = RandomFaults().schedule(seed: 1, nodeCount: 3, within: time)
        #expect(faults.allSatisfy { $0.start + $0.length <= time })
        let stage = try await Stage(2)
        try? await stage.simulation.settle(within: time)
        try? await stage.members[0].run(within: time) {}
        stage.members[1].pause(for: time)
        await stage.simulation.advance(by: min(time, .seconds(1)))
    }

    @Test("no count traps", arguments: counts)
    func numbers(_ count: Int) async throws {
        let stage = try await Stage(2)
        try await stage.run(0) { session in
            let unsigned = UInt64(truncatingIfNeeded: count)
            _ = try? await Room.current().invite(uses: count)
            _ = try? await Room.current().start("org.example.game", capacity: count)
            try? await session.setCapacity(count)
            _ = try? await session.journal.add(.reader(size: unsigned) { _, _ in [] }).value
            let upload = session.journal.add(.bytes([1, 2, 3]))
            let content = try await session.journal.load(upload.value).value
            #expect(try content.read(count).count == min(max(count, 0), 3))
            #expect(try content.read(count, at: unsigned).count == (count == 1 ? 1 : 0))
            let waiting = Task { try await upload.heldElsewhere(by: count) }
            await stage.sleep(1)
            waiting.cancel()
        }
        try await expectWorking(stage)
    }

    @Test("no conditions of a link trap", arguments: 1...4 as ClosedRange<UInt64>)
    func conditions(seed: UInt64) async throws {
        let stage = try await Stage(2)
        var state = seed
        func any<Value>(_ values: [Value]) -> Value {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return values[Int(state >> 33) % values.count]
        }
        let changes: [(inout LinkConditions) -> Void] = [
            { $0.mtuBytes = any(Self.counts) }, { $0.loss = .independent(any(Self.fractions)) },
            { $0.loss = .bursts(mean: any(Self.fractions), burst: any(Self.fractions)) ?? .none },
            {
                $0.loss = .gilbertElliott(
                    .init(enterBad: any(Self.fractions), leaveBad: any(Self.fractions))
                )
            },
            { $0.duplicate = any(Self.fractions) }, { $0.copies = any(Self.counts) },
            { $0.corrupt = any(Self.fractions) }, { $0.corruptedBits = any(Self.counts) },
            { $0.rateBitsPerSecond = Int64(any(Self.counts)) },
            {
                $0.queue = any([
                    .bytes(any(Self.counts)), .packets(any(Self.counts)),
                    .time(any(Self.durations)),
                ])
            },
            { $0.delay = any(Self.durations) }, { $0.jitter = any(Self.durations) },
            { $0.reorder = any(Self.fractions) }, { $0.reorderBy = any(Self.durations) },
        ]
        let session = try await stage.run(0) { $0 }
        for _ in 0..<300 {
            var conditions = LinkConditions()
            for _ in 0..<4 { any(changes)(&conditions) }
            _ = conditions.description
            stage.simulation.network.set(conditions)
            try session.post([1], mode: .unreliable)
            await stage.advance(0.01)
        }
        stage.simulation.network.set(LinkConditions())
        try await expectWorking(stage)
    }
}
