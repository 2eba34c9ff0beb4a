import MeshFaults
import MeshSimulator
import MeshWire
import Testing

@Suite("Connections through a policer") struct PolicerTests {
    @Test(
        "a transfer uses 80 % of the rate and loses under a tenth of its packets",
        arguments: [
            (2, 0.002, 15_000), (2, 0.002, 500_000), (2, 0.02, 200_000), (2, 0.1, 60_000),
            (10, 0.004, 60_000),
        ]
    )
    func transfer(megabits: Double, roundTrip: Double, burstBytes: Int) {
        let link = FlowLink(megabits: megabits, roundTrip: roundTrip, buffer: 1)
        var run = link.policed(burstBytes: burstBytes)
        #expect(run.measure(from: 0, to: 20).rates[0] >= 0.8 * link.capacity)
        #expect(run.droppedShare < 0.1)
    }

    @Test("a first transfer ignores the round trip of its handshake", arguments: [0.02, 0.1])
    func delayAfterHandshake(roundTrip: Double) {
        let link = FlowLink(megabits: 30, roundTrip: roundTrip, buffer: 1)
        var run = FlowLink(megabits: 30, roundTrip: 0.0001, buffer: 1).run([
            FlowRun.Plan(.bulk(messageBytes: 16 << 10), start: .milliseconds(300))
        ])
        run.bottleneck.conditions = LinkConditions()
        run.bottleneck.conditions.policer = Policer(bitsPerSecond: 30_000_000)
        run.exchangeSettings()
        run.run(until: .milliseconds(200))
        (run.forward.conditions, run.backward.conditions) = (link.path, link.path)
        #expect(run.measure(from: 2, to: 6).rates[0] >= 0.9 * link.capacity)
    }

    @Test("the sender follows a policer whose rate changes", arguments: [0.5, 5])
    func rateChange(factor: Double) {
        let link = FlowLink(megabits: 2, roundTrip: 0.02, buffer: 1)
        var run = link.policed(burstBytes: 60_000)
        run.run(until: .seconds(10))
        run.bottleneck.conditions.policer?.bitsPerSecond = Int64(factor * 2e6)
        #expect(run.measure(from: 18, to: 22).rates[0] >= 0.8 * factor * link.capacity)
        #expect(run.droppedShare < 0.1)
    }

    @Test("the sender fills the link after the policer is removed")
    func removal() {
        let link = FlowLink(megabits: 20, roundTrip: 0.02, buffer: 1)
        var run = link.bulk
        run.bottleneck.conditions.policer = Policer(bitsPerSecond: 2_000_000)
        #expect(run.measure(from: 2, to: 10).rates[0] < 0.11 * link.capacity)
        run.bottleneck.conditions.policer = nil
        #expect(run.measure(from: 18, to: 20).rates[0] >= 0.95 * link.capacity)
    }

    @Test("a shallow buffer before random loss stays full, although it overflows like a policer")
    func shallowBuffer() {
        let link = FlowLink(megabits: 100, roundTrip: 0.002, buffer: 0.5, loss: 0.2)
        var run = link.bulk
        #expect(run.measure(from: 2, to: 6).rates[0] >= 0.94 * link.capacity)
    }

    @Test("random loss behind a policer does not lower the rate twice")
    func lossBehindPolicer() {
        let link = FlowLink(megabits: 10, roundTrip: 0.02, buffer: 1, loss: 0.2)
        var run = link.policed(burstBytes: 60_000)
        #expect(run.measure(from: 0, to: 20).rates[0] >= 0.93 * link.capacity)
    }

    @Test(
        "bursts of random loss are not taken for a policer",
        arguments: 1...3 as ClosedRange<UInt64>
    )
    func burstyLoss(seed: UInt64) throws {
        let link = FlowLink(megabits: 10, roundTrip: 0.02, buffer: 1, loss: 0.1)
        var run = link.run([FlowRun.Plan(.bulk(messageBytes: 16 << 10))], seed: seed)
        run.forward.conditions.loss = try #require(.bursts(mean: 0.1, burst: 3))
        #expect(run.measure(from: 4, to: 12).rates[0] >= 0.92 * link.capacity)
    }
}
