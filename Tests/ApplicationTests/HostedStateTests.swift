import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("A state that the host changes") struct HostedStateTests {
    private func open(_ stage: Stage, _ index: Int) async throws -> HostedState<Int> {
        try await stage.run(index) { try await $0.hostedState("world", initial: 0) }
    }

    private func open(_ stage: Stage) async throws -> [HostedState<Int>] {
        var worlds: [HostedState<Int>] = []
        for index in stage.members.indices { worlds.append(try await open(stage, index)) }
        await stage.advance(0.1)
        return worlds
    }

    @Test("only the host changes it, and the last value reaches everybody despite loss")
    func following() async throws {
        let stage = try await Stage(3)
        let worlds = try await open(stage)
        #expect(worlds.map(\.isHost) == [true, false, false])
        stage.simulation.network.set(loss: 0.3, delay: .milliseconds(5))
        #expect(try worlds.map { try $0.update { $0 += 7 } } == [true, false, false])
        await stage.advance(2)
        #expect(worlds.map(\.value) == [7, 7, 7])
        stage.simulation.network.set(loss: 0, delay: .milliseconds(5))
        try await stage.add()
        let late = try await open(stage, 3)
        await stage.advance(0.1)
        #expect(late.value == 7)
    }

    @Test("a new host that is behind continues from another participant's newer value")
    func takeover() async throws {
        let stage = try await Stage(3)
        let worlds = try await open(stage)
        stage.simulation.network.partition(from: stage.members[0], to: stage.members[1])
        try worlds[0].update { $0 = 100 }
        await stage.advance(0.02)
        try #require(worlds.map(\.value) == [100, 0, 100])
        await stage.members[0].kill()
        await stage.advance(0.5)
        #expect(try worlds[1].update { $0 += 1 })
        await stage.advance(0.1)
        #expect(worlds[2].value == 101)
    }

    @Test(
        "a host that was frozen continues from the others' value, whoever wins the merge",
        arguments: [2, 3]
    )
    func frozen(count: Int) async throws {
        let stage = try await Stage(count)
        let worlds = try await open(stage)
        stage.members[0].pause(for: .seconds(4))
        await stage.advance(2)
        #expect(try worlds[1].update { $0 = 5 })
        await stage.advance(6)
        #expect(worlds.allSatisfy { $0.value == 5 } && worlds.count(where: \.isHost) == 1)
    }

    /// Adds each participant's amount in every frame in which it is a host.
    private func play(
        _ worlds: [HostedState<Int>],
        adding amounts: [Int],
        for seconds: Double,
        on stage: Stage
    ) async throws {
        for _ in 0..<Int(seconds * 30) {
            for (world, amount) in zip(worlds, amounts) { try world.update { $0 += amount } }
            await stage.advance(1.0 / 30)
        }
    }

    @Test("the primary side's value outlasts that of a host who has played on alone")
    func primarySide() async throws {
        let stage = try await Stage(3)
        let worlds = try await open(stage)
        try await play(worlds, adding: [1], for: 0.5, on: stage)
        await stage.isolate(0, waiting: 0)
        try await play(worlds, adding: [-1, 1], for: 4, on: stage)
        let kept = worlds[1].value
        try await stage.heal()
        #expect(kept > 100 && worlds.allSatisfy { $0.value == kept })
    }

    @Test("without a primary side, the value that was played for longer remains", arguments: 0..<3)
    func noPrimarySide(longest: Int) async throws {
        let stage = try await Stage(3)
        let worlds = try await open(stage)
        stage.simulation.network.partition([stage.members[0]], [stage.members[1]])
        await stage.advance(3)
        try await play(worlds, adding: [1, 2, 3], for: 1, on: stage)
        try await play([worlds[longest]], adding: [100], for: 1, on: stage)
        let kept = worlds[longest].value
        try await stage.heal()
        #expect(kept > 3000 && worlds.allSatisfy { $0.value == kept })
    }

    @Test("a participant that never opens it delays the host by a second") func bystander()
        async throws
    {
        let stage = try await Stage(2)
        let world = try await open(stage, 0)
        #expect(!world.isHost)
        await stage.advance(1.5)
        #expect(world.isHost)
    }

    @Test("its name and its size are limited") func limits() async throws {
        let stage = try await Stage(2)
        let name = String(repeating: "n", count: 63)
        var texts: [HostedState<String>] = []
        for index in 0...1 {
            texts.append(try await stage.run(index) { try await $0.hostedState(name, initial: "") })
        }
        await stage.advance(0.1)
        // The encoding adds three bytes.
        try texts[0].update { $0 = String(repeating: "x", count: 7997) }
        #expect(throws: MessengerError.tooLarge(size: 8001, limit: 8000)) {
            try texts[0].update { $0 += "x" }
        }
        await stage.advance(0.5)
        #expect(texts.map(\.value.count) == [7997, 7997])
        await #expect(throws: MessengerError.badChannel(limit: 63)) {
            try await stage.run(0) { try await $0.hostedState(name + "n", initial: "") }
        }
    }
}
