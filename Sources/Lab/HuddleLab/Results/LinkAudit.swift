import HuddleConsole
import MeshFaults

/// Compares what the links of a run did with what the experiment requested.
struct LinkAudit {
    /// One phase of one direction.
    private struct Phase {
        let pair: NodePair
        let text: String
        /// Negative for the conditions before any fault.
        let start: Double
        let totals: LinkTotals
    }

    /// The keys that affect only some packets, so that a run may miss them.
    private static let chanceKeys: Set<String> = [
        "loss", "loss_burst", "ge", "preset", "duplicate", "copies", "corrupt", "bits", "reorder",
        "by",
        "outage", "every", "mtu",
    ]

    private(set) var links: [LinkResult] = []
    /// The packets that partitions dropped.
    private(set) var blocked: UInt64 = 0
    /// Why the run is invalid.
    private(set) var problems: [String] = []

    private let schedule: LinkSchedule
    private let names: [String]
    private let seesPrograms: Bool
    /// Whether only the programs' own packets show that a condition had an effect.
    private let needsPrograms: Bool
    private var phases: [Phase] = []

    init(
        _ records: [Record],
        of experiment: Experiment,
        schedule: LinkSchedule,
        needsPrograms: Bool
    ) {
        (self.schedule, names) = (schedule, experiment.nodes.all)
        self.needsPrograms = needsPrograms
        seesPrograms = experiment.backend == .namespaces
        var reports: [[[[LinkTotals]]]] = names.map { _ in [] }
        for record in records {
            guard case .links(let totals, let dropped) = record.event else { continue }
            reports[record.node].append(totals)
            blocked &+= dropped
        }
        for pair in NodePair.all(from: Array(names.indices), to: Array(names.indices)) {
            for (index, phase) in (schedule.phases[pair] ?? []).enumerated() {
                let totals: LinkTotals = reports[pair.to].map { $0[pair.from][index] }.reduce(
                    LinkTotals(),
                    +
                )
                phases.append(
                    Phase(pair: pair, text: phase.text, start: phase.start, totals: totals)
                )
            }
        }
        for (text, group) in Dictionary(grouping: phases, by: \.text).sorted(by: { $0.key < $1.key }
        ) {
            addResult(of: group, text: text)
        }
        problems += experiment.timeline.faults.compactMap {
            problem(of: $0, duration: experiment.duration)
        }
    }

    private static func sum(_ phases: [Phase]) -> LinkTotals {
        phases.map(\.totals).reduce(LinkTotals(), +)
    }

    private mutating func addResult(of group: [Phase], text: String) {
        var seen: Set<NodePair> = []
        let pairs: [NodePair] = group.map(\.pair).filter { seen.insert($0).inserted }
        let label: String =
            pairs.count > 2
            ? "\(pairs.count) links"
            : pairs.map { "\(names[$0.from]) → \(names[$0.to])" }.joined(separator: ", ")
        let conditions: LinkConditions = schedule.conditions[text] ?? LinkConditions()
        var result: LinkResult = LinkResult(label, text, conditions, Self.sum(group))
        if seesPrograms { result.programPackets = Self.sum(group).programPackets }
        links.append(result)
        if result.isLossImplausible {
            problems.append(
                "the loss on \(label) was \(decimals(result.realizedLossPercent, 2)) %, far from the request"
            )
        }
        guard group.contains(where: { $0.start < 0 }) else { return }
        let totals: LinkTotals = Self.sum(
            phases.filter { seen.contains($0.pair) && $0.start >= 0 || $0.text == text }
        )
        if result.packets == 0, !needsPrograms {
            problems.append("no packet matched '\(text)' on \(label)")
        } else if needsPrograms, text != LinkSettings().text, totals.programPackets == 0 {
            problems.append("no packet of a program matched '\(text)' on \(label)")
        } else if conditions.outage != nil,
            (needsPrograms ? totals.programsAffected : totals.blocked) == 0
        {
            problems.append("no outage of '\(text)' on \(label) met a packet; shorten 'every'")
        }
    }

    private func problem(of fault: Fault, duration: Double) -> String? {
        let end: Double = min(fault.end ?? duration, duration)
        guard let change = fault.change, fault.start < end else { return nil }
        let subject: String = "the link fault at \(significant(fault.start)) s"
        guard
            change.pairs.contains(where: {
                schedule.changes($0, at: fault.start) || schedule.changes($0, at: end)
            })
        else { return "\(subject) changed no condition" }
        let own: [Phase] = phases.filter {
            change.pairs.contains($0.pair) && (fault.start..<end).contains($0.start)
        }
        let totals: LinkTotals = Self.sum(own)
        let packet: String = needsPrograms ? "packet of a program" : "packet"
        guard (needsPrograms ? totals.programPackets : totals.packets) > 0 else {
            return "no \(packet) matched \(subject)"
        }
        let isLeftToChance: Bool =
            change.members.allSatisfy { Self.chanceKeys.contains($0.key) }
            && own.contains { schedule.conditions[$0.text]?.hasChanceEffects == true }
        return isLeftToChance && (needsPrograms ? totals.programsAffected : totals.affected) == 0
            ? "\(subject) affected no \(packet)" : nil
    }
}

extension LinkConditions {
    fileprivate var hasChanceEffects: Bool {
        max(loss.mean, duplicate, corrupt, reorder) > 0 || outage != nil || mtuBytes != nil
    }
}
