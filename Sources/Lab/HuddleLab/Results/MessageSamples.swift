/// Derives the samples of messages and writes from the records of a run.
struct MessageSamples {
    private struct Stream: Hashable {
        let workload: Int
        let pair: NodePair
    }

    private typealias Arrival = (number: Int, time: Double, isIntact: Bool)

    private(set) var samples: [Sample] = []
    private let experiment: Experiment
    private let history: RoomHistory

    init(_ records: [Record], of experiment: Experiment, history: RoomHistory) {
        (self.experiment, self.history) = (experiment, history)
        var sent: [Stream: [Int]] = [:]
        var arrivals: [Stream: [Arrival]] = [:]
        for record in records {
            switch record.event {
            case .sent(let workload, let number, let to):
                sent[
                    Stream(workload: workload, pair: NodePair(from: record.node, to: to)),
                    default: []
                ].append(number)
            case .received(let workload, let number, let from, let isIntact):
                let isReply: Bool = experiment.workloads[workload].kind == .echo
                let pair: NodePair =
                    isReply
                    ? NodePair(from: record.node, to: from) : NodePair(from: from, to: record.node)
                arrivals[Stream(workload: workload, pair: pair), default: []].append(
                    (number, record.time, isIntact)
                )
            default: break
            }
        }
        for (index, workload) in experiment.workloads.enumerated() where workload.kind != .state {
            for pair in workload.pairs {
                let stream: Stream = Stream(workload: index, pair: pair)
                addDelivery(of: sent[stream] ?? [], arrivals[stream] ?? [], workload, pair)
                if workload.kind == .bulk { addBulk(arrivals[stream] ?? [], workload, pair) }
            }
        }
        addState(records)
    }

    private mutating func add(
        _ metric: String,
        _ value: Double = 1,
        at time: Double,
        _ pair: NodePair
    ) {
        samples.append(
            Sample(time: time, metric: metric, value: value, from: pair.from, to: pair.to)
        )
    }

    private mutating func addDelivery(
        of sent: [Int],
        _ arrivals: [Arrival],
        _ workload: Workload,
        _ pair: NodePair
    ) {
        let lane: String = workload.lane.rawValue
        let isReliable: Bool = workload.lane == .reliable
        var delivered: Set<Int> = []
        var highest: Int = -1
        for (number, time, isIntact) in arrivals where isIntact {
            let due: Double = workload.dueTime(of: number)
            guard delivered.insert(number).inserted else {
                if isReliable { add("reliable.duplicates", at: due, pair) }
                continue
            }
            if isReliable, number < highest { add("reliable.out_of_order", at: due, pair) }
            highest = max(highest, number)
            guard workload.kind != .bulk else { continue }
            let name: String = workload.kind == .echo ? "rtt" : isReliable ? "latency" : "age"
            add("\(lane).\(name)", (time - due) * 1000, at: due, pair)
        }
        // An outage interrupts a stream from its last arrival until the node is back.
        let interruptions: [(after: Int, until: Double)] = [pair.from, pair.to].flatMap { node in
            history.outages[node, default: []].map { outage in
                (arrivals.last { $0.time <= outage.lowerBound }?.number ?? -1, outage.upperBound)
            }
        }
        for number in sent {
            let due: Double = workload.dueTime(of: number)
            let hasArrived: Bool = delivered.contains(number)
            add("\(lane).sent", at: due, pair)
            if hasArrived { add("\(lane).delivered", at: due, pair) }
            if !isReliable { add("fast.loss", hasArrived ? 0 : 100, at: due, pair) }
            if isReliable, !hasArrived,
                !interruptions.contains(where: { number > $0.after && due <= $0.until })
            {
                add("reliable.missing", at: due, pair)
            }
        }
    }

    /// Divides the transfer into equal intervals of about a second, so that their mean is its goodput.
    private mutating func addBulk(_ arrivals: [Arrival], _ workload: Workload, _ pair: NodePair) {
        let isPrefix: Bool =
            !arrivals.isEmpty && arrivals.enumerated().allSatisfy { $1.isIntact && $1.number == $0 }
        let isComplete: Bool = arrivals.count == workload.count
        let last: Double = arrivals.last?.time ?? workload.end
        let end: Double =
            workload.count == nil
            ? workload.end : isComplete ? last : max(last, experiment.duration)
        let length: Double = max(end - workload.start, 1e-6)
        var bytes: [Double] = Array(repeating: 0, count: max(1, Int(length.rounded())))
        let width: Double = length / Double(bytes.count)
        for arrival in arrivals where arrival.time <= end {
            let interval: Int = min(
                max(Int((arrival.time - workload.start) / width), 0),
                bytes.count - 1
            )
            bytes[interval] += Double(workload.size(of: arrival.number))
        }
        for (interval, amount) in bytes.enumerated() {
            let middle: Double = workload.start + (Double(interval) + 0.5) * width
            add("bulk.bytes", amount, at: middle, pair)
            add("bulk.goodput", amount * 8 / width, at: middle, pair)
        }
        if isComplete { add("bulk.time", length * 1000, at: end, pair) }
        add(
            "bulk.hash_ok",
            isPrefix && (isComplete || workload.count == nil) ? 1 : 0,
            at: end,
            pair
        )
    }

    private mutating func addState(_ records: [Record]) {
        var acknowledged: [String: Int] = [:]
        var (lost, conflicts, digests): (Set<String>, Set<String>, Set<String>) = ([], [], [])
        for record in records {
            if case .wrote(let workload, let number, let key, let isAcknowledged) = record.event {
                let due: Double = experiment.workloads[workload].dueTime(of: number)
                samples.append(
                    Sample(time: due, metric: "state.writes", value: 1, from: record.node)
                )
                guard isAcknowledged else { continue }
                acknowledged[key] = max(number, acknowledged[key] ?? 0)
                samples.append(
                    Sample(time: due, metric: "state.acked", value: 1, from: record.node)
                )
                samples.append(
                    Sample(
                        time: due,
                        metric: "state.latency",
                        value: (record.time - due) * 1000,
                        from: record.node
                    )
                )
            } else if case .state(let numbers, let listed, let digest) = record.event {
                lost.formUnion(
                    acknowledged.filter {
                        numbers[$0.key] ?? -1 < $0.value && !listed.contains($0.key)
                    }.keys
                )
                conflicts.formUnion(listed)
                digests.insert(digest)
            }
        }
        guard experiment.workloads.contains(where: { $0.kind == .state }) else { return }
        let totals: KeyValuePairs<String, Int> = [
            "lost_writes": lost.count, "conflicts": conflicts.count,
            "divergent": max(digests.count - 1, 0),
        ]
        for (name, total) in totals {
            samples.append(
                Sample(time: experiment.duration, metric: "state.\(name)", value: Double(total))
            )
        }
    }
}
