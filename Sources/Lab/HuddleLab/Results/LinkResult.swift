import Huddle
import HuddleConsole
import MeshFaults
import MeshWire

/// The requested and realized faults of the links that share one set of conditions.
package struct LinkResult: Codable, Sendable {
    /// What became of the packets and their extra copies, besides the queue drops.
    package struct Outcomes: Codable, Sendable {
        package let extraCopies: UInt64
        package let delivered: UInt64
        package let held: UInt64
        package let lost: UInt64
        /// Dropped by `down`, `outage` or `mtu`.
        package let blocked: UInt64
    }

    package let links: String
    package let conditions: String
    package let packets: UInt64
    package let requestedLossPercent: Double
    /// The share of the packets that were not blocked.
    package let realizedLossPercent: Double
    /// Half the width of the interval in which the realized loss lies in 95 % of runs.
    package let lossIntervalPercent: Double
    package let requestedDelayMilliseconds: Double
    /// The mean of the measured delays, including the time in a `rate` queue.
    package let realizedDelayMilliseconds: Double
    package let queueDrops: UInt64
    /// Older results do not have these.
    package let outcomes: Outcomes?
    /// How many of the packets came from the programs' own sockets; only the `namespaces` backend sees those.
    package var programPackets: UInt64?

    /// Whether the realized loss is five standard deviations from the request.
    var isLossImplausible: Bool {
        let offered: Double = Double(packets - (outcomes?.blocked ?? 0))
        let sigmas: Double =
            abs(realizedLossPercent - requestedLossPercent) / (lossIntervalPercent / 1.96)
        // The normal approximation needs a number of losses.
        return offered * requestedLossPercent >= 5000 && sigmas > 5
    }

    init(_ label: String, _ text: String, _ requested: LinkConditions, _ totals: LinkTotals) {
        (links, conditions, packets, queueDrops) = (label, text, totals.packets, totals.overflowed)
        let (mean, count): (Double, Double) = (
            requested.loss.mean, Double(max(packets - totals.blocked, 1))
        )
        var correlation: Double = 0
        if case .gilbertElliott(let chain) = requested.loss {
            correlation = 1 - chain.enterBad - chain.leaveBad
        }
        let variance: Double = mean * (1 - mean) / count * (1 + correlation) / (1 - correlation)
        (requestedLossPercent, realizedLossPercent) = (
            mean * 100, Double(totals.lost) / count * 100
        )
        lossIntervalPercent = 196 * variance.squareRoot()
        requestedDelayMilliseconds = requested.delay.milliseconds
        realizedDelayMilliseconds = totals.delayMilliseconds / Double(max(totals.delivered, 1))
        outcomes = Outcomes(
            extraCopies: totals.copies,
            delivered: totals.delivered,
            held: totals.held,
            lost: totals.lost,
            blocked: totals.blocked
        )
    }
}
