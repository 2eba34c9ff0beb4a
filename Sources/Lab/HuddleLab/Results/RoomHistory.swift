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
    }

    private(set) var samples: [Sample] = []
    private(set) var events: [Event] = []
    /// The faults by their index in the timeline.
    private(set) var faults: [Int: Interval] = [:]
    /// For each node, whom it followed from when; `nil` while it was down or could not write.
    private(set) var leaders: [[(time: Double, leader: Int?)]]
    /// For each node, the times from when it stopped until it was back in the room.
    private(set) var outages: [Int: [ClosedRange<Double>]] = [:]

    private let experiment: Experiment
    private var views: [Int: (leader: Int?, members: Int)] = [:]
    private var epochs: Set<String> = []
    private var restarts: [Int: Double] = [:]
    private var gauges: [String: Int] = [:]
    private var killedLeader: (time: Double, epochs: Set<String>)?

    init(_ records: [Record], of experiment: Experiment) {
        self.experiment = experiment
        leaders = experiment.nodes.all.map { _ in [] }
        for record in records {
            switch record.event {
            case .view(let epoch, let leader, let members, let isUsable):
                addView(epoch, (leader, members), isUsable: isUsable, record)
            case .began(let index): begin(index, record)
            case .ended(let index):
                faults[index]?.end = record.time
                note("fault-end", faults[index]?.label ?? "", record)
                if [.kill, .leave].contains(experiment.timeline.faults[index].kind) {
                    restarts[record.node] = record.time
                }
            case .joined:
                guard let restart = restarts.removeValue(forKey: record.node) else { continue }
                outages[record.node] = outages[record.node]?.map {
                    $0.clamped(to: -.infinity...record.time)
                }
                note("rejoined", "", record)
                samples.append(
                    Sample(
                        time: restart,
                        metric: "rejoin.time",
                        value: (record.time - restart) * 1000,
                        from: record.node
                    )
                )
            default: break
            }
        }
    }

    private mutating func note(_ kind: String, _ detail: String, _ record: Record) {
        guard record.time >= 0 else { return }
        events.append(Event(time: record.time, kind: kind, node: record.node, detail: detail))
    }

    private mutating func addView(
        _ epoch: String,
        _ view: (leader: Int?, members: Int),
        isUsable: Bool,
        _ record: Record
    ) {
        let name: String = view.leader.map { experiment.nodes.all[$0] } ?? "none"
        let leader: Int? = isUsable ? view.leader : nil
        if leaders[record.node].last?.leader != leader
            || views[record.node]?.members != view.members
        {
            note(
                "view",
                "\(view.members) members, leader \(name)\(isUsable ? "" : ", not writable")",
                record
            )
            leaders[record.node].append((max(record.time, 0), leader))
        }
        views[record.node] = view
        if epochs.insert(epoch).inserted, record.time >= 0 {
            samples.append(Sample(time: record.time, metric: "room.view_changes", value: 1))
        }
        if isUsable, let (time, earlier) = killedLeader, !earlier.contains(epoch) {
            samples.append(
                Sample(time: time, metric: "failover.time", value: (record.time - time) * 1000)
            )
            killedLeader = nil
        }
        updateGauges(at: record.time)
    }

    private mutating func begin(_ index: Int, _ record: Record) {
        let fault: Fault = experiment.timeline.faults[index]
        let subject: String = fault.cuts.isEmpty ? " \(experiment.nodes.all[record.node])" : ""
        let verb: String =
            fault.kind == .partition && fault.cuts.isEmpty ? "isolate" : fault.kind.rawValue
        faults[index] = Interval(
            start: record.time,
            end: experiment.duration,
            label: verb + subject
        )
        note("fault-start", verb + subject, record)
        guard fault.kind == .kill || fault.kind == .leave else { return }
        if views.removeValue(forKey: record.node)?.leader == record.node {
            killedLeader = (record.time, epochs)
        }
        outages[record.node, default: []].append(record.time...Double.infinity)
        leaders[record.node].append((record.time, nil))
        updateGauges(at: record.time)
    }

    private mutating func updateGauges(at time: Double) {
        let current: KeyValuePairs<String, Int> = [
            "room.components": Set(views.values.map(\.leader)).count,
            "room.members": views.values.map(\.members).min() ?? 0,
        ]
        for (metric, value) in current where gauges.updateValue(value, forKey: metric) != value {
            if time < 0 { samples.removeAll { $0.metric == metric } }
            samples.append(Sample(time: max(time, 0), metric: metric, value: Double(value)))
        }
    }
}
