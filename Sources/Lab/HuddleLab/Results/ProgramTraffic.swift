import HuddleConsole

/// What the switch of the `namespaces` backend has seen of the programs' own packets.
struct ProgramTraffic {
    /// Whether Huddle carried nothing but its heartbeats, which then do not show that a fault had an effect.
    let isAllThatCounts: Bool
    /// The programs' packets that partitions dropped; `nil` on the other backends.
    private(set) var blocked: UInt64?
    private(set) var problems: [String] = []
    private(set) var warnings: [String] = []
    private(set) var congestionControl: String?
    /// Whether the switch has lost packets that no condition asked for.
    private(set) var isOverloaded: Bool = false

    init(_ records: [Record], of experiment: Experiment) {
        var usesHuddle: Bool = experiment.measuresHuddle
        var hasPackets: Bool = false
        var effective: Set<Int> = []
        var met: Set<Int> = []
        var algorithms: Set<String> = []
        for record in records {
            switch record.event {
            case .served: usesHuddle = true
            case .blocked(let fault): effective.insert(fault)
            case .links(let totals, _):
                hasPackets = hasPackets || totals.joined().contains { $0.programPackets > 0 }
            case .programsBlocked(let packets, let faults):
                blocked = (blocked ?? 0) + packets
                met.formUnion(faults)
            case .congestionControl(let name): algorithms.insert(name)
            case .overloaded(let drops, let missedCaptures):
                isOverloaded = drops > 0
                if isOverloaded {
                    problems.append(
                        "the switch was overloaded and dropped \(drops) packets; give the links a lower 'rate'"
                    )
                }
                if missedCaptures > 0 {
                    warnings.append("the captures omit \(missedCaptures) packets")
                }
            default: break
            }
        }
        isAllThatCounts = experiment.backend == .namespaces && !usesHuddle
        congestionControl = algorithms.isEmpty ? nil : algorithms.sorted().joined(separator: ", ")
        if isAllThatCounts, !hasPackets, blocked == 0 {
            warnings.append("no program sent a packet to another host")
        }
        for fault in experiment.timeline.faults
        where fault.aimsAtLeader && fault.kind != .restart && !usesHuddle
            && experiment.leaderCommand == nil
        {
            problems.append(
                "the \(fault.kind.rawValue) at \(significant(fault.start)) s aims at Huddle's leader, but no program uses Huddle; "
                    + "add a 'leader' command that prints the programs' own"
            )
        }
        for index in effective.subtracting(met).sorted()
        where experiment.timeline.faults[index].kind == .partition {
            let start: String = significant(experiment.timeline.faults[index].start)
            let message: String = "the partition at \(start) s blocked no packet of a program"
            if isAllThatCounts {
                problems.append(message)
            } else if hasPackets {
                warnings.append(message)
            }
        }
    }
}
