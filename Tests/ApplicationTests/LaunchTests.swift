import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("An application that is launched away from the others") struct LaunchTests {
    private struct Tally: ReplicableState {
        var total = 0
        mutating func apply(_ amount: Int) { total += amount }
    }

    /// Restarts the second member alone; a busy disk keeps it from forming a view before `resumeRoom` returns.
    private func launchSlowly(_ stage: Stage) async throws {
        await stage.isolate(1, waiting: 3)
        try await stage.members[1].stop()
        try await stage.start(0) { _ in
            await stage.sleep(1.9)
            stage.simulation.participants.last?.pause(for: .milliseconds(700))
        }
        try await stage.restart(1)
        let node = stage.members[1].node
        try #require(try await stage.wait { await node.room?.view?.leader } == nil)
    }

    private func session(_ name: String, _ stage: Stage) async throws -> Session {
        let node = stage.members[1].node
        return try await stage.wait { try await #require(await node.room).standingSession(name) }
    }

    @Test("opens its stored state at once", arguments: [PartitionPolicy.majority, .available])
    func stored(policy: PartitionPolicy) async throws {
        let stage = try await Stage(2, policy, isDurable: true)
        let replicas = try await stage.replicas(Tally())
        try await stage.wait { try await replicas[0].submit(5) }
        try await launchSlowly(stage)
        let start = stage.simulation.elapsed
        let session = try await session("test", stage)
        let tally = try await stage.wait { try await session.replicate(Tally()) }
        #expect(tally.state.total == 5 && stage.simulation.elapsed == start)
        try await stage.wait { try await tally.submit(1, mergeable: true) }
        try await stage.heal()
        #expect(replicas[0].state.total == 6 && tally.failure == nil)
    }

    @Test("waits for a view to start a new one") func fresh() async throws {
        let stage = try await Stage(2, isDurable: true)
        try await launchSlowly(stage)
        let session = try await session("new", stage)
        #expect(try await stage.wait { try await session.replicate(Tally()).state.total } == 0)
    }
}
