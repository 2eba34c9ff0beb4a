/// Derives the samples of the bottlenecks from the switch's records.
struct QueueSamples {
    private(set) var samples: [Sample] = []
    /// Why the run is invalid.
    private(set) var problems: [String] = []

    init(_ records: [Record], of experiment: Experiment) {
        for record in records {
            guard case .queue(let index, let log) = record.event else { continue }
            let name: String = experiment.bottlenecks[index].name
            func add(_ metric: String, _ value: Double, at time: Double) {
                guard time <= experiment.duration else { return }
                samples.append(Sample(time: time, metric: metric, value: value, flow: name))
            }
            if log.times.isEmpty { problems.append("no packet crossed the bottleneck '\(name)'") }
            for (time, delay) in zip(log.times, log.delays) { add("queue.delay", delay, at: time) }
            for (metric, bins) in [("queue.drops", log.drops), ("queue.marks", log.marks)] {
                for (bin, count) in bins.sorted(by: { $0.key < $1.key }) {
                    add(metric, Double(count), at: Double(bin) / QueueLog.binsPerSecond)
                }
            }
        }
    }
}
