import Huddle
import HuddleTesting
import MeshFaults
import Testing

@Suite("Rooms on long and slow links")
struct DistantRoomTests {
    private func room(_ conditions: String) async throws -> (Simulation, [SimulatedParticipant]) {
        let simulation = Simulation(seed: 1)
        simulation.network.set(try LinkConditions(parsing: conditions))
        for name in ["ada", "bob", "cy"] { _ = try await simulation.participant(name) }
        await simulation.advance(by: .seconds(20))
        return (simulation, simulation.participants)
    }

    @Test(
        "guests join by invitation, and the view then stays",
        arguments: ["rtt 500ms", "rtt 2s", "rtt 1s loss 5%"]
    )
    func longLinks(conditions: String) async throws {
        let (simulation, members) = try await room(conditions)
        let view = try #require(await members[0].node.room?.view)
        #expect(view.members.count == 3)
        try await members[2].run {
            _ = try await members[2].node.room?.shared.values.set("k", to: [1])
        }
        await simulation.advance(by: .seconds(60))
        for member in members {
            #expect(await member.node.room?.view?.epoch == view.epoch)
            #expect(await member.node.room?.shared.values["k"]?.bytes == [1])
        }
    }

    @Test(
        "consecutive large writes stay within 1.5 times the necessary time and bytes",
        arguments: [256, 2000],
        [0, 1]
    )
    func slowLinks(kilobits: Int, writer: Int) async throws {
        let (simulation, members) = try await room("delay 10ms rate \(kilobits)kbit/s")
        let (start, before) = (simulation.elapsed, simulation.network.delivered.bytes)
        try await members[writer].run {
            for index in 0..<16 {
                let value = [UInt8](repeating: UInt8(index), count: 16_000)
                try await members[writer].node.room?.shared.values.set("k", to: value)
            }
        }
        // A follower's write crosses two links in turn, and three in all.
        let necessary =
            (Duration.milliseconds(16_000 * 8 / kilobits) + .milliseconds(20)) * 16 * (1 + writer)
        #expect(simulation.elapsed - start <= necessary * 1.5)
        #expect(simulation.network.delivered.bytes - before <= 16 * 16_000 * (2 + writer) * 3 / 2)
    }

    @Test("a guest receives a state that takes longer than the admission timeout")
    func slowJoin() async throws {
        let simulation = Simulation(seed: 1)
        let host = try await simulation.participant("ada")
        try await host.run {
            for index in 0..<40 {
                try await host.node.room?.shared.values.set(
                    "k\(index)",
                    to: Array(repeating: 7, count: 16_000)
                )
            }
        }
        simulation.network.set(try LinkConditions(parsing: "delay 10ms rate 256kbit/s"))
        let guest = try await simulation.participant("bob")
        #expect(await guest.node.room?.shared.values.all.count == 40)
    }
}
