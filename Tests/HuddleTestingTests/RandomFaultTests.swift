import Huddle
import HuddleTesting
import Testing

@Suite("Random faults in virtual time")
struct RandomFaultTests {
    @Test("a seed decides the schedule, which stays in its window and stops no node twice")
    func schedules() {
        var kinds: Set<ScheduledFault.Kind> = []
        for seed in 1...200 as ClosedRange<UInt64> {
            let schedule = RandomFaults().schedule(seed: seed, nodeCount: 3, within: .seconds(8))
            #expect(
                schedule == RandomFaults().schedule(seed: seed, nodeCount: 3, within: .seconds(8))
            )
            #expect(
                schedule.count == 4 && schedule.allSatisfy { $0.start + $0.length <= .seconds(8) }
            )
            for node in 0..<3 {
                let stops = schedule.filter {
                    $0.nodes.contains(node) && ![.partition, .link].contains($0.kind)
                }
                #expect(
                    zip(stops, stops.dropFirst()).allSatisfy { $0.start + $0.length < $1.start }
                )
            }
            kinds.formUnion(schedule.map(\.kind))
        }
        #expect(kinds == Set(ScheduledFault.Kind.all))
    }

    @Test(
        "a write survives the faults on disks, and each crashed participant is restarted",
        arguments: 1...4 as ClosedRange<UInt64>
    )
    func injection(seed: UInt64) async throws {
        let simulation = Simulation(seed: seed)
        for name in ["A", "B", "C"] { _ = try await simulation.participant(name, isDurable: true) }
        let first = simulation.participants[0]
        try await first.run { _ = try await first.node.room?.shared.values.set("k", to: [7]) }
        let schedule = RandomFaults(count: 6).schedule(
            seed: seed,
            nodeCount: 3,
            within: .seconds(10)
        )
        let start = simulation.elapsed
        var restarts = 0
        try await simulation.inject(schedule) { _ in restarts += 1 }
        #expect(
            restarts
                == schedule.filter { [.kill, .powerCut].contains($0.kind) }.flatMap(\.nodes).count
        )
        #expect(schedule.allSatisfy { simulation.elapsed >= start + $0.start + $0.length })
        await simulation.advance(by: .seconds(10))
        let running = simulation.participants.filter { !$0.isGone }
        #expect(running.count == 3)
        for participant in running {
            let value = try await participant.run {
                try await participant.node.room?.shared.values.current("k")
            }
            #expect(value?.bytes == [7], "\(schedule)")
        }
    }

    @Test("a failing schedule shrinks to the fault that matters, and prints as Swift")
    func shrinking() async throws {
        struct Broken: Error {}
        let failure = try await #require(throws: FailingSchedule.self) {
            try await RandomFaults(kinds: [.powerCut, .link], count: 8).check(
                seed: 1,
                nodeCount: 3,
                within: .seconds(30)
            ) {
                if $0.contains(where: { $0.kind == .powerCut && $0.length >= .milliseconds(400) }) {
                    throw Broken()
                }
            }
        }
        let fault = try #require(failure.schedule.first)
        let start = Int((fault.start / .milliseconds(1)).rounded())
        let length = Int((fault.length / .milliseconds(1)).rounded())
        #expect(fault.nodes.count == 1 && (400..<800).contains(length))
        #expect(
            failure.schedule == [
                .init(
                    kind: .powerCut,
                    start: .milliseconds(start),
                    length: .milliseconds(length),
                    nodes: fault.nodes
                )
            ]
        )
        #expect(
            failure.description.hasSuffix(
                "[\n    .init(kind: .powerCut, start: .milliseconds(\(start)), length: .milliseconds(\(length)), nodes: \(fault.nodes)),\n]"
            )
        )
    }

    @Test("a partition splits the room while it lasts, and no longer")
    func partition() async throws {
        let simulation = Simulation(seed: 1)
        for name in ["A", "B", "C"] { _ = try await simulation.participant(name) }
        let node = simulation.participants[0].node
        let before = try await simulation.participants[0].run { await node.room?.view?.epoch }
        try await simulation.inject(
            RandomFaults(kinds: [.partition], count: 1).schedule(
                seed: 1,
                nodeCount: 3,
                within: .seconds(20)
            )
        )
        let during = try await simulation.participants[0].run { await node.room?.view }
        await simulation.advance(by: .seconds(10))
        let after = try await simulation.participants[0].run { await node.room?.view }
        #expect(
            during?.epoch != before && during?.members.count ?? 3 < 3 && after?.members.count == 3
        )
    }
}
