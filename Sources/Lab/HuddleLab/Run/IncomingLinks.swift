import MeshFaults
import MeshWire

/// Keeps the fault rules of a node's incoming links on schedule, and counts their effects for each set of conditions.
struct IncomingLinks: Sendable {
    private struct Link {
        let sender: Int
        let rule: Int
        var text: String
        /// The rule's counts when they were last added to the totals.
        var counted: LinkCounters = LinkCounters()
    }

    /// For each sender, the totals by conditions.
    private(set) var totals: [[String: LinkTotals]]
    private let phases: [[LinkPhase]]
    private let traces: TraceLibrary
    private var links: [Link] = []

    init(_ plan: AgentPlan) {
        (phases, traces) = (plan.links, TraceLibrary(plan.traces))
        totals = plan.links.map { _ in [:] }
    }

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
            links.append(Link(sender: sender, rule: rules.entries.last?.id ?? 0, text: first.text))
        }
    }

    /// Applies the conditions that hold at a time of the run that began at `origin`.
    mutating func update(_ rules: inout FaultRules, at time: Double, origin: Instant) {
        count(rules)
        for (index, link) in links.enumerated() {
            guard let phase = phases[link.sender].last(where: { $0.start <= time }) else {
                continue
            }
            rules.setConditions(conditions(phase, origin: origin), ofRule: link.rule)
            links[index].text = phase.text
        }
    }

    /// Adds what the rules have done since the last call to ``totals``.
    mutating func count(_ rules: FaultRules) {
        for (index, link) in links.enumerated() {
            guard let counters = rules.entries.first(where: { $0.id == link.rule })?.counters else {
                continue
            }
            totals[link.sender][link.text] =
                totals[link.sender][link.text, default: LinkTotals()]
                + LinkTotals(
                    packets: counters.submitted - link.counted.submitted,
                    lost: counters.lost - link.counted.lost,
                    overflowed: counters.overflowed - link.counted.overflowed,
                    delivered: counters.delivered - link.counted.delivered,
                    delayMilliseconds: (counters.delay - link.counted.delay).milliseconds
                )
            links[index].counted = counters
        }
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
