import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("A room with many sessions") struct ManySessionsTests {
    @Test("has 256, also after a restart, and refuses the next") func limit() async throws {
        let stage = try await Stage(2, isDurable: true)
        // The room's own session and that of the stage are there already.
        for number in 2..<256 {
            try await stage.run(0, in: "s\(number)") { try await $0.values.set("k", to: [1]) }
        }
        let error = await #expect(throws: HuddleError.self) {
            try await stage.run(0, in: "one more") { _ in }
        }
        #expect(error?.description.contains("256") == true)
        try await stage.cutPowerAndRestartAll()
        #expect(try await stage.run(1, in: "s255") { await $0.values["k"]?.bytes } == [1])
    }
}
