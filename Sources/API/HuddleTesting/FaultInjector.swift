import MeshFaults

extension Simulation {
    /// Applies a schedule of faults from now on, and lets virtual time pass until the last has ended.
    ///
    /// Programs that run in tasks of their own go on meanwhile. Afterwards the network is as it was.
    ///
    /// - Parameters:
    ///   - schedule: The faults, from ``RandomFaults``; any part of a schedule is a schedule too.
    ///   - onRestart: Starts the program again on a participant that replaces a crashed one.
    /// - Throws: What ``restart(_:)`` or `onRestart` throws.
    public func inject(
        _ schedule: [ScheduledFault],
        onRestart: (SimulatedParticipant) async throws -> Void = { _ in }
    ) async throws {
        var injector: FaultInjector = FaultInjector(self)
        let origin: Duration = elapsed
        let steps: [(time: Duration, fault: ScheduledFault, isEnd: Bool)] = schedule.flatMap {
            [($0.start, $0, false), ($0.end, $0, true)]
        }
        for step in steps.sorted(by: { $0.time < $1.time }) {
            if origin + step.time > elapsed { await advance(by: origin + step.time - elapsed) }
            guard step.isEnd else {
                await injector.begin(step.fault)
                continue
            }
            for participant in try await injector.end(step.fault) {
                try await onRestart(participant)
            }
        }
    }
}

/// Begins and ends the faults of a schedule, on top of the network's own conditions and cuts.
private struct FaultInjector {
    private typealias Link = Partition<Int>.Cut

    private let simulation: Simulation
    private let partition: Partition<Int>
    private var cuts: [ScheduledFault] = []
    private var replaced: [ScheduledFault: [(link: Link, conditions: LinkConditions)]] = [:]

    init(_ simulation: Simulation) {
        self.simulation = simulation
        partition = simulation.network.core.faults { $0.partition }
    }

    mutating func begin(_ fault: ScheduledFault) async {
        switch fault.kind {
        case .partition:
            cuts.append(fault)
            applyCuts()
        case .link: impairLinks(fault)
        case .pause: for node in participants(of: fault) { node.pause(for: fault.length) }
        case .kill: for node in participants(of: fault) { await node.kill() }
        default: for node in participants(of: fault) { await node.cutPower() }
        }
    }

    /// Returns the participants that were started again.
    mutating func end(_ fault: ScheduledFault) async throws -> [SimulatedParticipant] {
        var restarted: [SimulatedParticipant] = []
        switch fault.kind {
        case .partition:
            cuts.removeAll { $0 == fault }
            applyCuts()
        case .link:
            for (link, conditions) in replaced.removeValue(forKey: fault) ?? [] {
                set(conditions, on: link)
            }
        case .pause: break
        default:
            for node in participants(of: fault) {
                restarted.append(try await simulation.restart(node))
            }
        }
        return restarted
    }

    /// The machines' indices, in the order in which they entered.
    private var machines: [Int] { Set(simulation.participants.map(\.index)).sorted() }

    private func participants(of fault: ScheduledFault) -> [SimulatedParticipant] {
        machines.enumerated().filter { fault.nodes.contains($0.offset) }.compactMap { _, index in
            simulation.participants.last { $0.index == index }
        }
    }

    /// Returns both directions between the nodes of a fault and all others.
    private func links(of fault: ScheduledFault) -> [Link] {
        let inside: [Int] = participants(of: fault).map(\.index)
        return machines.filter { !inside.contains($0) }.flatMap { other in
            inside.flatMap { [Link(from: $0, to: other), Link(from: other, to: $0)] }
        }
    }

    private func applyCuts() {
        let changed: Partition<Int> = Partition(
            groups: partition.groups,
            cuts: partition.cuts + cuts.flatMap(links)
        )
        simulation.network.core.faults { $0.partition = changed }
    }

    private mutating func impairLinks(_ fault: ScheduledFault) {
        for link in links(of: fault) {
            var conditions: LinkConditions = simulation.network.core.faults {
                $0.conditions(from: link.from, to: link.to)
            }
            replaced[fault, default: []].append((link, conditions))
            if let percent = fault.lossPercent {
                conditions.loss = .independent(Double(percent) / 100)
            }
            conditions.delay = fault.delay ?? conditions.delay
            set(conditions, on: link)
        }
    }

    private func set(_ conditions: LinkConditions, on link: Link) {
        simulation.network.core.faults { $0.set(conditions, from: link.from, to: link.to) }
    }
}
