import MeshFaults
import MeshWire

/// Keeps the fault rules of a node's incoming links on schedule, and reads their effects for each phase.
struct IncomingLinks: Sendable {
    private struct Link {
        let sender: Int
        let rule: Int
        /// The phase of each of the rule's periods; the first period is the time before the run.
        var phases: [Int] = [0]
    }

    private let phases: [[LinkPhase]]
    private let traces: TraceLibrary
    private var links: [Link] = []

    init(_ plan: AgentPlan) { (phases, traces) = (plan.links, TraceLibrary(plan.traces)) }

    /// The times at which ``update(_:at:origin:)`` is due.
    var changes: [Double] { Set(phases.flatMap { $0.map { max($0.start, 0) } }).sorted() }

    /// Adds a rule for each other node, with the conditions before the start.
    mutating func install(in rules: inout FaultRules, addresses: [FaultPeer]) {
        for (sender, list) in phases.enumerated() {
            guard let first = list.first else { continue }
            rules.add(
                FaultRule(
                    conditions(first, origin: nil),
                    peer: addresses[sender],
                    direction: .incoming
                )
            )
            links.append(Link(sender: sender, rule: rules.entries.last?.id ?? 0))
        }
    }

    /// Applies the conditions that hold at a time of the run that began at `origin`.
    mutating func update(_ rules: inout FaultRules, at time: Double, origin: Instant) {
        for (index, link) in links.enumerated() {
            guard let phase = phases[link.sender].lastIndex(where: { $0.start <= time }),
                link.phases.count == 1 || link.phases.last != phase
            else { continue }
            rules.setConditions(
                conditions(phases[link.sender][phase], origin: origin),
                ofRule: link.rule
            )
            links[index].phases.append(phase)
        }
    }

    /// Returns what the rules have done, by sender and phase.
    func totals(of entries: [FaultRules.Entry]) -> [[LinkTotals]] {
        var totals: [[LinkTotals]] = phases.map { $0.map { _ in LinkTotals() } }
        for link in links {
            let periods: [LinkCounters] = entries.first { $0.id == link.rule }?.periods ?? []
            for (phase, counters) in zip(link.phases, periods) {
                totals[link.sender][phase] = totals[link.sender][phase] + LinkTotals(counters)
            }
        }
        return totals
    }

    /// Until the run begins, a link with a trace has no bottleneck.
    private func conditions(_ phase: LinkPhase, origin: Instant?) -> LinkConditions {
        var conditions: LinkConditions =
            (try? traces.parse(phase.text))?.conditions ?? LinkConditions()
        if let origin {
            conditions.trace?.origin = origin + .seconds(phase.traceStart)
        } else {
            conditions.trace = nil
        }
        return conditions
    }
}
