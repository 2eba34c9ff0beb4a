import Huddle
import HuddleConsole
import MeshFaults
import MeshWire

/// The requested and realized faults of the links that share one set of conditions.
package struct LinkResult: Codable, Sendable {
    package let links: String
    package let conditions: String
    package let packets: UInt64
    package let requestedLossPercent: Double
    package let realizedLossPercent: Double
    /// Half the width of the interval in which the realized loss lies in 95 % of runs.
    package let lossIntervalPercent: Double
    package let requestedDelayMilliseconds: Double
    /// The mean delay that was applied, including the time in a `rate` queue.
    package let realizedDelayMilliseconds: Double
    package let queueDrops: UInt64

    /// Why these figures make the run invalid, if they do.
    var problem: String? {
        guard packets > 0 else { return "no packet matched '\(conditions)' on \(links)" }
        let sigmas: Double =
            abs(realizedLossPercent - requestedLossPercent) / (lossIntervalPercent / 1.96)
        // The normal approximation needs a number of losses.
        guard Double(packets) * requestedLossPercent >= 5000, sigmas > 5,
            case let settings = ConditionsParser.removingTrace(from: conditions).rest,
            !settings.contains("down"), !settings.contains("mtu")
        else { return nil }
        return
            "the loss on \(links) was \(decimals(realizedLossPercent, 2)) %, far from the request"
    }

    /// Returns the results, and the number of packets that partitions dropped.
    static func all(
        _ records: [Record],
        schedule: LinkSchedule,
        names: [String]
    ) -> (links: [LinkResult], blocked: UInt64) {
        var reports: [[[[String: LinkTotals]]]] = names.map { _ in [] }
        var blocked: UInt64 = 0
        for record in records {
            guard case .links(let totals, let dropped) = record.event else { continue }
            reports[record.node].append(totals)
            blocked &+= dropped
        }
        let pairs: [NodePair] = NodePair.all(from: Array(names.indices), to: Array(names.indices))
        var groups: [String: [NodePair]] = [:]
        for pair in pairs {
            for text in Set(schedule.phases[pair]?.map(\.text) ?? []) {
                groups[text, default: []].append(pair)
            }
        }
        let links: [LinkResult] = groups.map { text, pairs in
            let label: String =
                pairs.count > 2
                ? "\(pairs.count) links"
                : pairs.map { "\(names[$0.from]) → \(names[$0.to])" }.joined(separator: ", ")
            let totals: LinkTotals = pairs.flatMap { pair in
                reports[pair.to].compactMap { $0[pair.from][text] }
            }.reduce(LinkTotals(), +)
            return LinkResult(label, text, schedule.conditions[text] ?? LinkConditions(), totals)
        }
        return (
            links.sorted { $0.conditions < $1.conditions },
            blocked
        )
    }

    private init(_ label: String, _ text: String, _ requested: LinkConditions, _ totals: LinkTotals)
    {
        (links, conditions, packets, queueDrops) = (label, text, totals.packets, totals.overflowed)
        let (mean, count): (Double, Double) = (requested.loss.mean, Double(max(packets, 1)))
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
    }
}
