/// Derives the samples of messages from the records of a run.
struct MessageSamples {
    private struct Stream: Hashable {
        let workload: Int
        let pair: NodePair

        func message(_ number: Int) -> SenderDrops.Message {
            SenderDrops.Message(workload: workload, pair: pair, number: number)
        }
    }

    private typealias Arrival = (number: Int, time: Double, isIntact: Bool)

    private(set) var samples: [Sample] = []
    private let experiment: Experiment
    private let history: RoomHistory
    /// The name of the workload whose samples are being added.
    private var flow: String?

    init(_ records: [Record], of experiment: Experiment, links: LinkSchedule, history: RoomHistory)
    {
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
        let streams: [Stream] = experiment.workloads.enumerated().flatMap { index, workload in
            workload.kind == .state ? [] : workload.pairs.map { Stream(workload: index, pair: $0) }
        }
        var undelivered: [SenderDrops.Message] = []
        for stream in streams where experiment.workloads[stream.workload].lane == .fast {
            let arrived: Set<Int> = Set(arrivals[stream, default: []].map(\.number))
            undelivered += sent[stream, default: []].filter { !arrived.contains($0) }.map(
                stream.message
            )
        }
        let drops: SenderDrops = SenderDrops(
            records,
            undelivered: undelivered,
            workloads: experiment.workloads
        )
        for stream in streams {
            let (workload, pair): (Workload, NodePair) = (
                experiment.workloads[stream.workload], stream.pair
            )
            flow = workload.name
            let own: [Arrival] = arrivals[stream] ?? []
            let delivered: Set<Int> = addArrivals(own, workload, pair)
            for number in sent[stream] ?? [] {
                let due: Double = workload.dueTime(of: number)
                let hasArrived: Bool = delivered.contains(number)
                add("\(workload.lane.rawValue).sent", at: due, pair)
                if hasArrived { add("\(workload.lane.rawValue).delivered", at: due, pair) }
                // A sender also drops once an outage has filled its window; such a message is lost.
                let isDropped: Bool =
                    drops.contains(stream.message(number)) && !history.isInterrupted(pair, at: due)
                if isDropped { add("fast.dropped", at: due, pair) }
                // Only a link that could have carried the message is not to blame for the drop.
                let isExcused: Bool =
                    isDropped && [pair, pair.reversed].allSatisfy { links.onlyDelays($0, at: due) }
                if workload.lane == .fast, !isExcused {
                    add("fast.loss", hasArrived ? 0 : 100, at: due, pair)
                }
            }
            if workload.lane != .fast { addMissing(besides: delivered, own, workload, pair) }
            if workload.kind == .bulk { addBulk(own, workload, pair) }
        }
    }

    private func sample(
        _ metric: String,
        _ value: Double,
        at time: Double,
        _ pair: NodePair
    ) -> Sample {
        Sample(time: time, metric: metric, value: value, from: pair.from, to: pair.to, flow: flow)
    }

    private mutating func add(
        _ metric: String,
        _ value: Double = 1,
        at time: Double,
        _ pair: NodePair
    ) {
        samples.append(sample(metric, value, at: time, pair))
    }

    /// Returns the numbers of the messages that arrived intact.
    private mutating func addArrivals(
        _ arrivals: [Arrival],
        _ workload: Workload,
        _ pair: NodePair
    ) -> Set<Int> {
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
            if let metric = workload.timeMetric { add(metric, (time - due) * 1000, at: due, pair) }
        }
        return delivered
    }

    /// Follows the schedule, because a sender that is blocked leaves no record of later messages.
    private mutating func addMissing(
        besides delivered: Set<Int>,
        _ arrivals: [Arrival],
        _ workload: Workload,
        _ pair: NodePair
    ) {
        // An outage interrupts a stream from its last arrival until the node is back.
        let outages: [ClosedRange<Double>] = history.outages(between: pair)
        let interruptions: [(after: Int, until: Double)] = outages.map { outage in
            (arrivals.last { $0.time <= outage.lowerBound }?.number ?? -1, outage.upperBound)
        }
        let slowest: Double = arrivals.map { $0.time - workload.dueTime(of: $0.number) }.max() ?? 0
        for number in 0..<(workload.count ?? 0) where !delivered.contains(number) {
            let due: Double = workload.dueTime(of: number)
            if !interruptions.contains(where: { number > $0.after && due <= $0.until }) {
                add("\(workload.lane.rawValue).missing", at: due, pair)
            }
            guard let metric = workload.timeMetric,
                let wait = history.wait(since: due, outside: outages, slowest: slowest)
            else { continue }
            samples.append(sample(metric, wait * 1000, at: due, pair).unfinished)
        }
    }

    /// Divides the transfer into equal intervals of about a second, so that their mean is its goodput.
    private mutating func addBulk(_ arrivals: [Arrival], _ workload: Workload, _ pair: NodePair) {
        let family: String = workload.lane == .tcp ? "tcp" : "bulk"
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
            let isObserved: Bool =
                amount > 0
                || ![pair.from, pair.to].contains { node in
                    history.outages[node, default: []].contains { $0.contains(middle) }
                }
            for (metric, value) in [
                ("\(family).bytes", amount), ("\(family).goodput", amount * 8 / width),
            ] {
                var part: Sample = sample(metric, value, at: middle, pair)
                part.weight = isObserved ? 1 : 0
                samples.append(part)
            }
        }
        let isIntact: Bool = isPrefix && (isComplete || workload.count == nil)
        var time: Sample = sample("\(family).time", length * 1000, at: end, pair)
        var hash: Sample = sample("\(family).hash_ok", isIntact ? 1 : 0, at: end, pair)
        (time.since, hash.since) = (workload.start, workload.start)
        if workload.count != nil { samples.append(isComplete ? time : time.unfinished) }
        samples.append(hash)
    }
}
