import MeshFaults
import MeshSimulator
import MeshTransport
import MeshWire
import Testing

@Suite("Random links with in-order jitter and a radio's batches")
struct UnevenLinkTests {
    private static let bulk = FlowRun.Source.bulk(messageBytes: 16 << 10)

    private func link(_ seed: UInt64) -> FlowLink {
        var draw = SeededGenerator(seed: seed).stream("link")
        let roundTrip = 0.002 + 0.01 * draw.unit()
        let (hasJitter, hasSlots) = (seed % 3 != 0, seed % 3 != 1)
        return FlowLink(
            megabits: 10 + 90 * draw.unit(),
            roundTrip: roundTrip,
            buffer: 0.05 / roundTrip,
            loss: draw.happens(0.3) ? 0.01 : 0,
            jitter: hasJitter ? min(0.0025, roundTrip / 2) * (0.2 + 0.8 * draw.unit()) : 0,
            slot: hasSlots ? 0.001 + 0.005 * draw.unit() : 0
        )
    }

    @Test(
        "a flow that is alone fills the link and builds no queue",
        arguments: UInt64(1)...12,
        [TrafficClass.normal, .background]
    )
    func alone(seed: UInt64, trafficClass: TrafficClass) {
        let link = link(seed)
        var run = link.run([FlowRun.Plan(Self.bulk, class: trafficClass)], seed: seed)
        let (rates, queue) = run.measure(from: 2, to: 6)
        #expect(rates[0] >= 0.8 * link.capacity, "\(link): \(rates[0] / link.capacity)")
        #expect(queue < (trafficClass == .background ? 0.01 : 0.015), "\(link)")
    }

    @Test("a file yields to messages and to TCP", arguments: UInt64(1)...6, [true, false])
    func yielding(seed: UInt64, isTCP: Bool) {
        let link = link(seed)
        let isFileFirst = seed.isMultiple(of: 2)
        var run = link.run(
            [
                FlowRun.Plan(Self.bulk, start: .seconds(isFileFirst ? 0 : 2), class: .background),
                FlowRun.Plan(isTCP ? .rival : Self.bulk, start: .seconds(isFileFirst ? 2 : 0)),
            ],
            seed: seed
        )
        // Random loss alone would keep TCP from using the link.
        (run.forward.conditions.loss, run.backward.conditions.loss) = (.none, .none)
        let rates = run.measure(from: 4, to: 8).rates
        // A file that comes second takes a part of the other's queue for the base.
        #expect(rates[0] <= (isFileFirst ? 0.15 : 0.6) * rates[1], "\(link): \(rates)")
    }
}
