import MeshWire

/// Draws schedules of faults from a seed; the `faults` of an experiment file are the same.
///
/// ```swift
/// let schedule = RandomFaults(count: 4).schedule(seed: seed, nodeCount: 3, within: .seconds(10))
/// try await simulation.inject(schedule) { restarted in try await start(restarted) }
/// ```
public struct RandomFaults: Sendable {
    /// The kinds to choose from; one that is listed twice is chosen twice as often.
    public var kinds: [ScheduledFault.Kind]
    /// The number of faults in a schedule.
    public var count: Int
    package var aim: FaultAim = FaultAim()

    /// Creates a description of random faults.
    public init(kinds: [ScheduledFault.Kind] = ScheduledFault.Kind.all, count: Int = 4) {
        (self.kinds, self.count) = (kinds, count)
    }

    /// Returns faults that begin and end within `window`, in order of their start.
    ///
    /// Each lasts up to half of the window, and at most 10 s. Faults may overlap, but none hides
    /// another completely; if that leaves no room, the schedule has fewer than ``count``.
    public func schedule(seed: UInt64, nodeCount: Int, within window: Duration) -> [ScheduledFault]
    {
        guard nodeCount > 1, !kinds.isEmpty, window >= .milliseconds(10) else { return [] }
        var random: SeededGenerator = SeededGenerator(seed: seed).stream("random faults")
        var faults: [ScheduledFault] = []
        for _ in 0..<max(count, 0) {
            for attempt in 0..<200 {
                // A short fault still fits into a crowded schedule.
                let share: Int = attempt < 50 ? 2 : 10
                let fault: ScheduledFault = draw(
                    &random,
                    nodeCount,
                    Int(window.milliseconds),
                    share: share
                )
                guard Self.fits(fault, among: faults, nodeCount: nodeCount) else { continue }
                faults.append(fault)
                break
            }
        }
        return faults.sorted { $0.start < $1.start }
    }

    /// Draws a fault that lasts at most one `share`th of the window.
    private func draw(
        _ random: inout SeededGenerator,
        _ nodeCount: Int,
        _ milliseconds: Int,
        share: Int
    ) -> ScheduledFault {
        // The standard library does not promise the same numbers in every version.
        func number(in range: ClosedRange<Int>) -> Int {
            range.lowerBound + Int(random.next() % UInt64(range.count))
        }
        let kind: ScheduledFault.Kind = kinds[number(in: 0...kinds.count - 1)]
        let length: Int = number(
            in: aim.lengths ?? min(milliseconds / 10, 1000)...min(milliseconds / share, 10_000)
        )
        let start: Int = number(in: 0...milliseconds - length)
        let hasShapes: Bool = kind == .partition && aim.shapes != [.split]
        let shape: FaultAim.Shape =
            hasShapes ? aim.shapes[number(in: 0...aim.shapes.count - 1)] : .split
        let size: Int =
            switch kind {
            case .partition where shape == .split: number(in: 1...nodeCount / 2)
            case .powerCut: number(in: 0...1) == 0 ? nodeCount : number(in: 1...nodeCount)
            default: 1
            }
        var others: [Int] = aim.targets ?? Array(0..<nodeCount)
        // Links follow a schedule that is fixed before anybody knows the leader.
        if kind == .link { others.removeAll { $0 == FaultAim.leader } }
        assert(!others.isEmpty, "a link fault has a target besides the leader")
        var nodes: [Int] = (0..<min(size, others.count)).map { _ in
            others.remove(at: number(in: 0...others.count - 1))
        }
        if nodes.count > 1 { nodes.removeAll { $0 == FaultAim.leader } }
        var fault: ScheduledFault = ScheduledFault(
            kind: kind,
            start: .milliseconds(start),
            length: .milliseconds(length),
            nodes: nodes.sorted()
        )
        fault.shape = shape
        fault.dropsOutgoing = shape == .oneway && number(in: 0...1) == 0
        if kind == .link, number(in: 0...1) == 0 {
            fault.lossPercent = 10 * number(in: 3...5)
        } else if kind == .link {
            fault.delay = .milliseconds(100 * number(in: 1...5))
        }
        return fault
    }

    /// Whether a fault and those that it overlaps would all have an effect.
    private static func fits(
        _ fault: ScheduledFault,
        among faults: [ScheduledFault],
        nodeCount: Int
    ) -> Bool {
        let overlapping: [ScheduledFault] = faults.filter {
            $0.start <= fault.end && fault.start <= $0.end
        }
        let collides: Bool = overlapping.contains {
            ($0.stopsNodes && fault.stopsNodes && $0.nodes.contains(where: fault.nodes.contains))
                || ($0.kind == .link && fault.kind == .link)
                || (($0.hitsLeader || fault.hitsLeader) && ($0.stopsNodes || fault.stopsNodes))
        }
        return !collides
            && (overlapping + [fault]).allSatisfy {
                $0.stopsNodes || $0.hitsLeader
                    || meetsTraffic($0, among: faults + [fault], nodeCount: nodeCount)
            }
    }

    /// Whether nodes run on both sides of a network fault for a second, or for most of a shorter one.
    private static func meetsTraffic(
        _ fault: ScheduledFault,
        among faults: [ScheduledFault],
        nodeCount: Int
    ) -> Bool {
        let steps: Int = 20
        let exposed: Int = (0..<steps).count { step in
            let time: Duration = fault.start + fault.length * step / steps
            let active: [ScheduledFault] = faults.filter { $0.start <= time && time < $0.end }
            let stopped: [Int] = active.filter(\.stopsNodes).flatMap(\.nodes)
            let running: [Int] = (0..<nodeCount).filter { !stopped.contains($0) }
            return running.contains(where: fault.nodes.contains)
                && !running.allSatisfy(fault.nodes.contains)
                && !(fault.kind == .link && active.contains { $0.kind == .partition })
        }
        return fault.length * exposed / steps >= min(.seconds(1), fault.length * 0.8)
    }
}

extension ScheduledFault {
    fileprivate var stopsNodes: Bool { kind != .partition && kind != .link }
    fileprivate var hitsLeader: Bool { nodes == [FaultAim.leader] }
}
