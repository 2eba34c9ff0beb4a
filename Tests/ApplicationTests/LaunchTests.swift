import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("An application that is launched away from the others") struct LaunchTests {
    private struct Tally: ReplicableState {
        var total = 0
        mutating func apply(_ amount: Int) { total += amount }
    }

    /// Restarts the second member alone, which has no view when `resumeRoom` returns.
    private func launchOffline(_ stage: Stage) async throws {
        await stage.isolate(1, waiting: 3)
        await stage.members[1].kill()
        let start = stage.simulation.elapsed
        try await stage.restart(1)
        #expect(stage.simulation.elapsed - start <= .milliseconds(300))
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
        try await launchOffline(stage)
        let start = stage.simulation.elapsed
        let session = try await session("test", stage)
        let tally = try await stage.wait { try await session.replicate(Tally()) }
        #expect(tally.state.total == 5 && stage.simulation.elapsed == start)
        try await stage.wait { try await tally.submit(1, mergeable: true) }
        try await stage.heal()
        #expect(replicas[0].state.total == 6 && tally.failure == nil)
    }

    @Test("shows the command that it had confirmed just before it ended", arguments: [false, true])
    func lastCommand(isKilled: Bool) async throws {
        let stage = try await Stage(3, isDurable: true)
        _ = try await stage.replicas(Tally())
        await stage.isolate(1, waiting: 3)
        for total in 0..<3 {
            let tally = try await stage.run(1) { try await $0.replicate(Tally()) }
            #expect(tally.state.total == total)
            try await stage.wait { try await tally.submit(1, mergeable: true) }
            if isKilled { await stage.members[1].kill() } else { try await stage.members[1].stop() }
            let start = stage.simulation.elapsed
            try await stage.restart(1)
            #expect(stage.simulation.elapsed - start <= .milliseconds(300))
        }
    }

    @Test("waits for a view to start a new one") func fresh() async throws {
        let stage = try await Stage(2, isDurable: true)
        try await launchOffline(stage)
        let session = try await session("new", stage)
        #expect(try await stage.wait { try await session.replicate(Tally()).state.total } == 0)
    }

    @Test("needs no retry for what works offline", arguments: 0..<12) func firstCall(
        call: Int
    ) async throws {
        let stage = try await Stage(3, isDurable: true)
        try await stage.run(1) { try await $0.values.set("note", to: [1]) }
        try await launchOffline(stage)
        let node = stage.members[1].node
        try await stage.wait {
            let room = try #require(await node.room)
            let session = try await room.standingSession("test")
            #expect(await session.values["note"]?.bytes == [1])
            switch call {
            case 0: try await session.values.set("note", to: [2], mergeable: true)
            case 1: try await room.shared.values.set("note", to: [2], mergeable: true)
            case 2: _ = try await room.start("new")
            case 3: try await session.latest("at").set([1])
            case 4: _ = try await session.hostedState("world", initial: 0)
            case 5: try await node.setProfile(Profile(name: "other"))
            case 6: try await session.join()
            case 7: _ = try await session.log.append([1], mergeable: true)
            case 8: try await session.send([1], to: .only([]))
            case 9: _ = try await room.invite()
            case 10: _ = try await room.openLobby(for: "chess")
            default:
                try session.post([1], mode: .unreliable)
                try session.post([1])
                try room.shared.post([1])
            }
        }
    }

    @Test("delivers what it has posted before its join") func earlyPosts() async throws {
        let stage = try await Stage(3, isDurable: true)
        try await stage.run(1) { try await $0.values.set("note", to: [1]) }
        let inbox = try await stage.run(0) { await $0.messages(on: "chat") }
        try await launchOffline(stage)
        let session = try await session("test", stage)
        for number: UInt8 in 1...3 { try session.post([number], on: "chat") }
        try session.post([UInt8](repeating: 0, count: 1 << 20), on: "bulk")
        #expect(throws: PostError.queueFull) { try session.post([1], on: "bulk") }
        try await stage.heal()
        #expect(inbox.drain().map(\.payload) == [[1], [2], [3]])
    }

    @Test("reports what it has posted if it leaves before its join")
    func abandonedPosts() async throws {
        let stage = try await Stage(3, isDurable: true)
        try await stage.run(1) { try await $0.values.set("note", to: [1]) }
        try await launchOffline(stage)
        let session = try await session("test", stage)
        let failures = try await stage.wait { await session.deliveryFailures }
        try session.post([1], on: "chat")
        let node = stage.members[1].node
        try await stage.wait { try await node.room?.leave() }
        #expect(failures.drain() == [.sessionInvalidated])
    }
}
