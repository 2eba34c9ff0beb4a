import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("The host of a game") struct HostTests {
    private func hosts(_ stage: Stage) async throws -> [String?] {
        var names: [String?] = []
        for index in stage.members.indices {
            names.append(try await stage.run(index) { await $0.host?.name })
        }
        return names
    }

    @Test("does not take its role back after it was frozen") func frozen() async throws {
        let stage = try await Stage(3)
        let changes = try await stage.run(2) { await $0.hostChanges() }
        stage.members[0].pause(for: .seconds(4))
        await stage.advance(7)
        #expect(changes.drain().map(\.host?.name) == ["m0", "m1"])
        #expect(try await hosts(stage) == ["m1", "m1", "m1"])
    }

    @Test("is that of the winning side after a partition, until the lead takes over")
    func partition() async throws {
        let stage = try await Stage(3)
        await stage.isolate(0)
        try await stage.heal()
        #expect(try await hosts(stage) == ["m1", "m1", "m1"])
        let changes = try await stage.run(2) { await $0.hostChanges() }
        try await stage.run(0) { try await $0.takeLead() }
        await stage.advance(1)
        #expect(changes.drain().map(\.host?.name) == ["m1", "m0"])
    }
}
