import Huddle
import HuddleConsole

/// The views and faults of a run, with the samples that follow from them.
struct RoomHistory: Sendable {
    /// A line of `events.ndjson`.
    struct Event: Sendable {
        let time: Double
        let kind: String
        let node: Int
        let detail: String
    }

    struct Interval: Sendable {
        let start: Double
        var end: Double
        let label: String
        /// The directions in which the fault stops traffic.
        let links: Set<NodePair>
        let detail: FaultText
        /// The node whose process it ends.
        let stoppedNode: Int?
    }

    /// The time from a leader's end until one of its followers has a new view that takes writes.
    private struct Failover {
        let start: Double
        let followers: Set<Int>
        let earlierEpochs: Set<String>

        func sample(at time: Double) -> Sample {
            Sample(time: start, metric: "failover.time", value: (time - start) * 1000)
        }
    }

    private(set) var samples: [Sample] = []
    private(set) var events: [Event] = []
    /// The faults by their index in the timeline.
    private(set) var faults: [Int: Interval] = [:]
    /// For each node, whom it followed from when; `nil` while it was down or could not write.
    private(set) var leaders: [[(time: Double, leader: Int?)]]
    /// For each node, the times from when it stopped until it was back in the room.
    private(set) var outages: [Int: [ClosedRange<Double>]] = [:]
    /// The end of the run, or the earlier time from which no node ran any more.
    private(set) var observedUntil: Double

    private let experiment: Experiment
    /// The time of the last record, which is after the wait for traffic in flight.
    private let end: Double
    private var gauges: RoomGauges
    private var viewSizes: [Int: Int] = [:]
    private var epochs: Set<String> = []
    private var restarts: [Int: Double] = [:]
    private var failovers: [Failover] = []
    private var effectiveFaults: Set<Int> = []
    /// One answer of the `leader` command for each fault, to show why none named a node.
    private var leaderAnswers: [Int: String] = [:]
    /// When each node that runs was last restarted.
    private var lastRestarts: [Int: Double] = [:]
    /// The usable views that each node has installed.
    private var installed: [Int: [(time: Double, epoch: String)]] = [:]

    init(_ records: [Record], of experiment: Experiment) {
        self.experiment = experiment
        leaders = experiment.nodes.all.map { _ in [] }
        observedUntil = experiment.duration
        end = max(records.last?.time ?? 0, experiment.duration)
        gauges = RoomGauges(nodeCount: experiment.nodeCount)
        let routine: Set<Int> = Self.routineViewChanges(in: records)
        for (position, record) in records.enumerated() {
            switch record.event {
            case .view(var view):
                addView(view, record)
                view.isUsable = view.isUsable || routine.contains(position)
                gauges.install(view, on: record.node, at: record.time)
            case .began(let index): begin(index, record)
            case .ended(let index): finish(index, record)
            case .blocked(let index): effectiveFaults.insert(index)
            case .namedLeader(let text, let index):
                leaderAnswers[index] = max(text, leaderAnswers[index] ?? "")
            case .joined:
                guard let sample = takeRejoin(of: record.node, at: record.time) else { continue }
                outages[record.node] = outages[record.node]?.map {
                    $0.clamped(to: -.infinity...record.time)
                }
                note("rejoined", "", record)
                samples.append(sample)
            default: break
            }
        }
        for node in restarts.keys.sorted() {
            if let sample = takeRejoin(of: node, at: end) { samples.append(sample.unfinished) }
        }
        samples += failovers.map { $0.sample(at: end).unfinished } + gauges.samples
    }

    /// Describes each fault of the timeline that had no effect.
    var problems: [String] {
        experiment.timeline.faults.enumerated().compactMap { index, fault in
            guard ![.heal, .restart].contains(fault.kind) else { return nil }
            let subject: String = "the \(fault.kind.rawValue) at \(significant(fault.start)) s"
            guard faults[index] != nil else {
                let answer: String =
                    leaderAnswers[index].map {
                        "; the 'leader' command "
                            + ($0.isEmpty
                                ? "failed or printed nothing on every node"
                                : "printed '\($0.prefix(60))'".printable)
                    } ?? ""
                return
                    "\(subject) found \(fault.node == nil ? "no leader" : "its node down")\(answer)"
            }
            guard !effectiveFaults.contains(index) else { return nil }
            guard fault.kind == .partition else { return nil }
            return "\(subject) blocked no packet"
                + (experiment.formsRoomOnDemand ? " of a program" : "")
        }
    }

    /// Whether a fault stopped traffic between two nodes, in either direction, at this time.
    func isInterrupted(_ pair: NodePair, at time: Double) -> Bool {
        faults.values.contains {
            $0.start <= time && time <= $0.end
                && ($0.links.contains(pair)
                    || $0.links.contains(NodePair(from: pair.to, to: pair.from)))
        }
    }

    var orderedFaults: [Interval] { faults.sorted { $0.key < $1.key }.map(\.value) }

    /// When a node was last restarted; `nil` if it never was, or is down at the end.
    func lastRestart(of node: Int) -> Double? { lastRestarts[node] }

    /// The times in which one of two nodes was down, as far as the other could know.
    ///
    /// If a fault kept the news of a restart from the other, it still addressed the old process until both
    /// were in one view.
    func outages(between pair: NodePair) -> [ClosedRange<Double>] {
        [pair, pair.reversed].flatMap { ends in
            outages[ends.from, default: []].map { outage in
                let back: Double = outage.upperBound
                let covering: [Interval] = faults.values.filter {
                    $0.start <= back && back < $0.end
                }
                guard let healed = covering.map(\.end).max() else { return outage }
                let epochs: Set<String> = Set(
                    installed[ends.from, default: []].filter { $0.time > outage.lowerBound }.map(
                        \.epoch
                    )
                )
                let met: Double? = installed[ends.to]?.first { epochs.contains($0.epoch) }?.time
                return outage.lowerBound...max(back, met ?? healed)
            }
        }
    }

    /// Returns how long something that was due and never finished had waited outside these outages.
    ///
    /// Returns `nil` if a node was down, or stopped within a second more than the `slowest` success took.
    func wait(since due: Double, outside outages: [ClosedRange<Double>], slowest: Double) -> Double?
    {
        let stops: [Double] = outages.filter { $0.upperBound >= due }.map(\.lowerBound)
        guard let stop = stops.min() else { return max(end - due, 0) }
        return stop - due > slowest + 1 ? stop - due : nil
    }

    /// Returns the positions of unusable views that their leader made usable as the next step.
    private static func routineViewChanges(in records: [Record]) -> Set<Int> {
        var previous: [Int: (position: Int, view: ViewReport)] = [:]
        var positions: Set<Int> = []
        for (position, record) in records.enumerated() {
            guard case .view(let view) = record.event,
                let earlier = previous.updateValue((position, view), forKey: record.node)
            else { continue }
            if view.isUsable, earlier.view.leader == view.leader {
                positions.insert(earlier.position)
            }
        }
        return positions
    }

    private mutating func takeRejoin(of node: Int, at time: Double) -> Sample? {
        restarts.removeValue(forKey: node).map {
            Sample(time: $0, metric: "rejoin.time", value: (time - $0) * 1000, from: node)
        }
    }

    private mutating func note(_ kind: String, _ detail: String, _ record: Record) {
        guard record.time >= 0 else { return }
        events.append(Event(time: record.time, kind: kind, node: record.node, detail: detail))
    }

    private mutating func addView(_ view: ViewReport, _ record: Record) {
        let name: String = view.leader.map { experiment.nodes.all[$0] } ?? "none"
        let leader: Int? = view.takesWrites ? view.leader : nil
        let size: Int = view.members.count
        if view.isUsable { installed[record.node, default: []].append((record.time, view.epoch)) }
        let earlierSize: Int? = viewSizes.updateValue(size, forKey: record.node)
        if leaders[record.node].last?.leader != leader || earlierSize != size {
            note(
                "view",
                "\(size) members, leader \(name)\(view.takesWrites ? "" : ", not writable")",
                record
            )
            leaders[record.node].append((max(record.time, 0), leader))
        }
        if epochs.insert(view.epoch).inserted, record.time >= 0 {
            samples.append(Sample(time: record.time, metric: "room.view_changes", value: 1))
        }
        func isComplete(_ failover: Failover) -> Bool {
            view.takesWrites && failover.followers.contains(record.node)
                && !failover.earlierEpochs.contains(view.epoch)
        }
        samples += failovers.filter(isComplete).map { $0.sample(at: record.time) }
        failovers.removeAll(where: isComplete)
    }

    private mutating func begin(_ index: Int, _ record: Record) {
        let fault: Fault = experiment.timeline.faults[index]
        let subject: String =
            fault.cuts.isEmpty && fault.kind != .link ? " \(experiment.nodes.all[record.node])" : ""
        let verb: String =
            fault.kind == .partition && fault.cuts.isEmpty && fault.shape == .isolate
            ? "isolate" : fault.kind.rawValue
        faults[index] = Interval(
            start: record.time,
            end: experiment.duration,
            label: verb + subject,
            links: Set(fault.blocked(around: record.node, nodeCount: experiment.nodeCount)),
            detail: FaultText(fault, node: record.node, names: experiment.nodes.all),
            stoppedNode: fault.kind.stopsNode ? record.node : nil
        )
        note("fault-start", verb + subject, record)
        let followers: Set<Int> = gauges.followers(of: record.node)
        gauges.begin(fault, index: index, node: record.node, nodeCount: experiment.nodeCount)
        guard fault.kind.stopsNode else { return }
        // A leader that was alone leaves nobody to take over, unless it was the last node.
        if followers.contains(record.node), followers.count > 1 || !gauges.hasRunningNode {
            failovers.append(
                Failover(start: record.time, followers: followers, earlierEpochs: epochs)
            )
        }
        if let sample = takeRejoin(of: record.node, at: record.time) {
            samples.append(sample.unfinished)
        }
        viewSizes[record.node] = nil
        lastRestarts[record.node] = nil
        outages[record.node, default: []].append(record.time...Double.infinity)
        leaders[record.node].append((record.time, nil))
        if !gauges.hasRunningNode { observedUntil = fault.start }
    }

    private mutating func finish(_ index: Int, _ record: Record) {
        let fault: Fault = experiment.timeline.faults[index]
        faults[index]?.end = record.time
        note("fault-end", faults[index]?.label ?? "", record)
        gauges.end(fault, index: index, node: record.node)
        guard fault.kind.stopsNode else { return }
        restarts[record.node] = record.time
        lastRestarts[record.node] = record.time
        observedUntil = experiment.duration
    }
}
