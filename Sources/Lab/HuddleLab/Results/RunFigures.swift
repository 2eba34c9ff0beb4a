/// Summarizes a run's samples as the `metrics` of its result.
struct RunFigures {
    private(set) var values: [String: Double] = [:]

    init(_ samples: [Sample], of experiment: Experiment) {
        let groups: [String: [Sample]] = Dictionary(grouping: samples, by: \.metric)
        let custom: [Metric] = groups.keys.filter { $0.hasPrefix("program.") }.compactMap(
            Metric.named
        )
        for metric in Metric.all + custom {
            guard metric.kind != .gauge else {
                values[metric.name] = groups[metric.name]?.last?.value
                continue
            }
            let own: [Sample] = groups[metric.name, default: []].filter {
                $0.time >= experiment.warmup
            }
            // The totals of the final state have a sample whenever replicas were read.
            let isUnread: Bool =
                metric.family == "state" && own.isEmpty && metric.name != "state.acked"
            guard !isUnread, groups.keys.contains(where: { $0.hasPrefix(metric.family) }) else {
                continue
            }
            add(own, of: metric, as: metric.name)
            guard metric.kind != .counter || metric.family == "queue" else { continue }
            for series in Series.split(own, byNodes: metric.isGoodput, names: experiment.nodes.all)
            where !series.label.isEmpty {
                add(series.samples, of: metric, as: series.key(metric.name))
            }
        }
        for (key, value) in values where !key.hasPrefix("program.") {
            values[key] = (value * 1000).rounded() / 1000
        }
    }

    private mutating func add(_ samples: [Sample], of metric: Metric, as key: String) {
        let sorted: [Double] = samples.map(\.value).sorted()
        let unfinished: Int = samples.count(where: \.isUnfinished)
        if unfinished > 0 { values["\(key).unfinished"] = Double(unfinished) }
        switch metric.kind {
        case .gauge: preconditionFailure("a gauge has only its last value")
        case .counter: values[key] = sorted.reduce(0, +)
        case .distribution(let usual?): values[key] = usual.value(ofSorted: sorted)
        case .distribution(nil):
            for statistic in [Statistic.p50, .p95, .p99, .p999, .max] {
                values["\(key).\(statistic)"] = statistic.value(ofSorted: sorted)
            }
        }
    }
}
