import MeshFaults
import MeshWire

/// Keeps the fault rules of a node's incoming links on schedule, and reads their effects for each phase.
///
/// The rules belong to the node itself, or to the switch in front of it.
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
    private var addresses: [FaultPeer] = []
    private var blockages: [Blockage] = []
    /// The partitions that have dropped a packet here.
    private var effectiveFaults: Set<Int> = []
    /// The packets dropped by partitions that have ended.
    private var blocked: UInt64 = 0
    /// What became of the programs' own packets, by sender and phase; only a switch sees them.
    private var programTotals: [[LinkTotals]]
    private var blockedPrograms: (packets: UInt64, faults: Set<Int>) = (0, [])

    init(_ plan: AgentPlan) {
        phases = plan.links
        traces = TraceLibrary(plan.traces)
        programTotals = phases.map { $0.map { _ in LinkTotals() } }
    }

    /// The times at which ``update(_:at:origin:)`` is due.
    var changes: [Double] { Set(phases.flatMap { $0.map { max($0.start, 0) } }).sorted() }

    /// Adds a rule for each other node, with the conditions before the start.
    mutating func install(in rules: inout FaultRules, addresses: [FaultPeer]) {
        self.addresses = addresses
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

    /// Drops the packets of exactly these senders from now on.
    mutating func block(_ blockages: [Blockage], in rules: inout FaultRules) {
        blocked += Self.cutCount(in: rules)
        rules.remove(where: \.rule.isCut)
        for sender in Set(blockages.map(\.sender)).sorted() {
            rules.add(FaultRule(nil, peer: addresses[sender], direction: .incoming))
        }
        self.blockages = blockages
    }

    /// Whether an active partition has yet to drop a packet here.
    var hasIdleBlockage: Bool { blockages.contains { !effectiveFaults.contains($0.fault) } }

    /// Returns the partitions that have dropped their first packet here since the last call.
    mutating func takeEffectiveFaults(in rules: FaultRules) -> [Int] {
        let hit: [FaultPeer?] = rules.entries.filter { $0.rule.isCut && $0.counters.cut > 0 }
            .map(\.rule.peer)
        return blockages.filter { hit.contains(addresses[$0.sender]) }.map(\.fault)
            .filter { effectiveFaults.insert($0).inserted }
    }

    /// A number that grows whenever the link from a sender drops or alters a packet.
    func effects(from sender: Int, in rules: FaultRules) -> UInt64 {
        let rule: Int? = links.first { $0.sender == sender }?.rule
        return rules.entries.first { $0.id == rule }?.periods.last.map { LinkTotals($0).affected }
            ?? 0
    }

    mutating func countProgramPacket(from sender: Int, isAffected: Bool) {
        let faults: [Int] = blockages.filter { $0.sender == sender }.map(\.fault)
        guard faults.isEmpty else {
            blockedPrograms.packets += 1
            return blockedPrograms.faults.formUnion(faults)
        }
        guard let phase = links.first(where: { $0.sender == sender })?.phases.last else { return }
        programTotals[sender][phase].programPackets += 1
        if isAffected { programTotals[sender][phase].programsAffected += 1 }
    }

    var programReport: Record.Event {
        .programsBlocked(packets: blockedPrograms.packets, faults: blockedPrograms.faults.sorted())
    }

    /// Returns what the rules have done so far.
    func report(of rules: FaultRules) -> Record.Event {
        .links(totals(of: rules.entries), blocked: blocked + Self.cutCount(in: rules))
    }

    private static func cutCount(in rules: FaultRules) -> UInt64 {
        rules.entries.filter(\.rule.isCut).reduce(0) { $0 + $1.counters.cut }
    }

    private func totals(of entries: [FaultRules.Entry]) -> [[LinkTotals]] {
        var totals: [[LinkTotals]] = programTotals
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
