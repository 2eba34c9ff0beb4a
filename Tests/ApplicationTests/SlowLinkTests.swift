import Huddle
import HuddleTesting
import MeshFaults
import Testing

/// Two members on a fast link, one of which writes under a lock, and a third behind 5 Mbit/s.
@MainActor
@Suite("30 MB behind a slow link")
struct SlowLinkTests {
    enum Arrival: CaseIterable { case joins, returns, merges }

    private static let count = 7500
    private static let valueBytes = 4000
    private static let rate: Int64 = 5_000_000
    private static let outages: [(start: Double, length: Double)] = [(10, 4), (25, 1), (40, 8)]

    @Test(
        "a member gets there in 1.3 times the link's time through three outages, and holds up nobody",
        arguments: Arrival.allCases
    )
    func transfer(arrival: Arrival) async throws {
        let stage = try await Stage(arrival == .joins ? 2 : 3, isDurable: true)
        let (network, clock) = (stage.simulation.network, stage.simulation.clock)
        let primary = Array(stage.members[..<2])
        network.partition(primary)
        await stage.advance(2)
        try await stage.run(arrival == .merges ? 2 : 0) {
            let values = (0..<Self.count).map {
                (
                    key: "item/\($0)",
                    value: [UInt8](repeating: UInt8($0 % 251), count: Self.valueBytes)
                )
            }
            _ = try await $0.values.import(
                values,
                isReplacing: false,
                mergeable: arrival == .merges
            )
        }
        await stage.advance(2)

        var conditions = LinkConditions()
        conditions.delay = .milliseconds(2)
        let fast = conditions
        conditions.rateBitsPerSecond = Self.rate
        network.set(conditions)
        network.set(fast, from: primary[0], to: primary[1])
        network.set(fast, from: primary[1], to: primary[0])

        let (slowest, isDone) = (Box(Duration.zero), Box(false))
        let writer = try await stage.start(1) { session in
            try await session.withLock("job") { @MainActor _ in
                while !isDone.value {
                    let start = clock.now
                    try await session.values.set("progress", to: [1])
                    slowest.value = max(slowest.value, start.duration(to: clock.now))
                    await stage.sleep(0.05)
                }
            }
        }
        await stage.advance(1)
        let start = clock.now
        network.heal()
        try await stage.start(0) { _ in
            for outage in Self.outages {
                try await clock.sleep(until: start.advanced(by: .seconds(outage.start)))
                network.partition(primary)
                await stage.sleep(outage.length)
                network.heal()
            }
        }
        if arrival == .joins { try await stage.add(isDurable: true) }
        let room = try #require(await stage.members[2].node.room)
        try await stage.wait {
            while await room.view.map({ $0.isPrimary && $0.members.count == 3 }) != true {
                await stage.sleep(0.05)
            }
        }
        let elapsed = start.duration(to: clock.now)
        await stage.advance(2)
        isDone.value = true
        try await stage.wait { try await writer.value }

        let linkTime = Double(Self.count * Self.valueBytes * 8) / Double(Self.rate)
        let allowed = 1.3 * linkTime + Self.outages.reduce(0) { $0 + $1.length }
        #expect(elapsed > .seconds(linkTime) && elapsed <= .seconds(allowed))
        #expect(slowest.value <= .milliseconds(500))
        for index in stage.members.indices {
            let count = try await stage.run(index) { await $0.values.usage.keyCount }
            #expect(count == Self.count + 1)
        }
    }
}
