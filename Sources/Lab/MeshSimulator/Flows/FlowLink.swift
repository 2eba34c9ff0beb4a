package import MeshFaults
import MeshWire

/// An Ethernet link with a bottleneck: one cell of the grid of `20-transport.md` §5.6.
package struct FlowLink: Sendable {
    package var megabits: Double
    /// In seconds.
    package var roundTrip: Double
    /// The buffer in products of rate and round trip; ten packets at least.
    package var buffer: Double
    /// The share of packets that is lost at random, each way.
    package var loss: Double
    /// How many seconds the delay of each direction varies either way, without reordering.
    package var jitter: Double
    /// The longest time between a radio's transmit slots in each direction, in seconds; zero for a wire.
    package var slot: Double

    package init(
        megabits: Double,
        roundTrip: Double,
        buffer: Double,
        loss: Double = 0,
        jitter: Double = 0,
        slot: Double = 0
    ) {
        (self.megabits, self.roundTrip, self.buffer) = (megabits, roundTrip, buffer)
        (self.loss, self.jitter, self.slot) = (loss, jitter, slot)
    }

    /// What happens to a packet behind the bottleneck.
    package var path: LinkConditions {
        var path = LinkConditions()
        path.delay = .nanoseconds(Int64(roundTrip * 5e8))
        path.mtuBytes = 1472
        if loss > 0 { path.loss = .independent(loss) }
        (path.jitter, path.keepsOrder) = (.nanoseconds(Int64(jitter * 1e9)), jitter > 0)
        if slot > 0 { path.slotIntervals = .zero...(.nanoseconds(Int64(slot * 1e9))) }
        return path
    }

    package var queueBytes: Int { max(Int(buffer * megabits * 125_000 * roundTrip), 15_000) }

    /// Bytes of messages a second at best: a frame of 1,500 carries 1,426.
    package var capacity: Double { megabits * 125_000 * (1 - loss) * 1426 / 1500 }

    /// The seconds of queue that one flow may cause: a quarter of a round trip or 5 ms, and two packets.
    package var queueBar: Double { max(roundTrip / 4, 0.005) + 2 * 1500 * 8 / (megabits * 1e6) }

    /// These flows on this link.
    package func run(_ flows: [FlowRun.Plan], seed: UInt64 = 1) -> FlowRun {
        FlowRun(
            seed: seed,
            rateBitsPerSecond: Int64(megabits * 1e6),
            queue: .bytes(queueBytes),
            path: path,
            flows: flows
        )
    }

    /// One flow that sends all it can through a policer of the link's rate, in place of the queue.
    package func policed(burstBytes: Int, seed: UInt64 = 1) -> FlowRun {
        var run: FlowRun = run([FlowRun.Plan(.bulk(messageBytes: 16 << 10))], seed: seed)
        run.bottleneck.conditions = LinkConditions()
        run.bottleneck.conditions.policer = Policer(
            bitsPerSecond: Int64(megabits * 1e6),
            burstBytes: burstBytes
        )
        return run
    }

    /// One flow that sends all it can.
    package var bulk: FlowRun { run([FlowRun.Plan(.bulk(messageBytes: 16 << 10))]) }
}

extension FlowLink: CustomStringConvertible {
    package var description: String {
        "\(Int(megabits)) Mbit/s, \(roundTrip * 1000) ms, \(buffer) BDP, \(Int(loss * 100)) %"
            + (jitter > 0 ? ", jitter \(jitter * 1000) ms" : "")
            + (slot > 0 ? ", slots \(slot * 1000) ms" : "")
    }
}

extension FlowRun {
    /// The share of all packets so far that the bottleneck's policer or queue dropped.
    package var droppedShare: Double {
        Double(bottleneck.counters.overflowed) / Double(max(bottleneck.counters.submitted, 1))
    }

    /// Runs until `end`; answers each flow's bytes a second from `start` on, and the mean queue in seconds.
    package mutating func measure(
        from start: Double,
        to end: Double
    ) -> (rates: [Double], queue: Double) {
        run(until: .seconds(start))
        _ = takeQueue()
        let before = figures
        run(until: .seconds(end))
        let rates = zip(figures, before).map {
            Double($0.deliveredBytes - $1.deliveredBytes) / (end - start)
        }
        return (rates, takeQueue().mean.milliseconds / 1000)
    }

    /// Jain's index: 1 if all rates are equal, 1/n if one flow has everything.
    package static func fairness(of rates: [Double]) -> Double {
        let sum = rates.reduce(0, +)
        return sum * sum / (Double(rates.count) * rates.reduce(0) { $0 + $1 * $1 })
    }
}
