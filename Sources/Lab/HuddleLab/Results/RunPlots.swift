/// The plots of one run.
struct RunPlots {
    static let latencies: KeyValuePairs<String, String> = [
        "reliable.rtt": "Reliable round trip", "fast.rtt": "Fast round trip",
        "reliable.latency": "Reliable one way", "fast.age": "Fast one way",
        "state.latency": "Write",
    ]

    let run: Run
    let experiment: Experiment

    var html: String {
        let distributions: [(name: String, points: [Plot.Point])] = Self.latencies.map {
            ($0.value, distribution(of: $0.key))
        }
        let cumulative: Plot = Plot(
            title: "Latency distribution",
            yLabel: "Samples at or below (%)",
            series: distributions.filter { !$0.points.isEmpty }
        )
        let latency: [(name: String, points: [Plot.Point])] = Self.latencies.map {
            ($0.value, worstLatency(of: $0.key))
        }
        return cumulative.html + overTime("Latency over time", "Maximum per interval (ms)", latency)
            + overTime("Goodput over time", "Goodput (Mbit/s)", goodput) + leaders
    }

    /// Returns about 100 points of the cumulative distribution.
    func distribution(of metric: String) -> [Plot.Point] {
        let values: [Double] = run.samples.filter {
            $0.metric == metric && $0.time >= experiment.warmup
        }.map(\.value).sorted()
        guard !values.isEmpty else { return [] }
        return (Array(stride(from: 0.0, through: 99, by: 1)) + [99.5, 99.9, 100]).map { percent in
            (values[max(Int((Double(values.count) * percent / 100).rounded(.up)) - 1, 0)], percent)
        }
    }

    private var faults: [RoomHistory.Interval] {
        run.history.faults.sorted { $0.key < $1.key }.map(\.value)
    }

    private func overTime(
        _ title: String,
        _ label: String,
        _ series: [(name: String, points: [Plot.Point])]
    ) -> String {
        let present: [(name: String, points: [Plot.Point])] = series.filter {
            $0.points.contains { $0.y >= 0 }
        }
        return Plot(
            title: title,
            yLabel: label,
            series: present,
            duration: experiment.duration,
            faults: faults
        ).html
    }

    /// Groups samples into at most 100 intervals; an empty one gives a gap.
    private func intervals(
        _ samples: [Sample],
        atLeast shortest: Double,
        _ statistic: Statistic
    ) -> [Plot.Point] {
        let width: Double = max(experiment.duration / 100, shortest)
        let groups: [Int: [Sample]] = Dictionary(grouping: samples) { Int($0.time / width + 1e-6) }
        return (0...Int(experiment.duration / width)).map { index in
            (
                (Double(index) + 0.5) * width,
                statistic.value(ofSorted: groups[index, default: []].map(\.value).sorted()) ?? -1
            )
        }
    }

    private func worstLatency(of metric: String) -> [Plot.Point] {
        let slowest: Double =
            experiment.workloads.filter { $0.kind != .bulk }.map(\.rate).min() ?? 1
        return intervals(run.samples.filter { $0.metric == metric }, atLeast: 1 / slowest, .max)
    }

    private var goodput: [(name: String, points: [Plot.Point])] {
        let names: [String] = experiment.nodes.all
        let streams: [String: [Sample]] = Dictionary(
            grouping: run.samples.filter { $0.metric == "bulk.goodput" }
        ) {
            "\(names[$0.from ?? 0]) → \(names[$0.to ?? 0])"
        }
        return streams.sorted { $0.key < $1.key }.prefix(Plot.colorCount).map { name, samples in
            let points: [Plot.Point] =
                samples.count <= 100
                ? samples.map { ($0.time, $0.value) } : intervals(samples, atLeast: 2, .mean)
            return (name, points.map { ($0.x, $0.y / 1e6) })
        }
    }

    /// Draws a row for each node, colored by the leader that it follows.
    private var leaders: String {
        let names: [String] = experiment.nodes.all
        let x: Plot.Axis = Plot.Axis(
            linearTo: experiment.duration,
            isExact: true,
            from: Plot.left,
            to: Plot.right
        )
        let bottom: Double = 30 + 20 * Double(names.count)
        var body: String = Plot.frame(x, label: "Time (s)", bottom: bottom, faults: faults)
        var seen: [Int] = []
        for (node, changes) in run.history.leaders.enumerated() {
            let y: Double = 31 + 20 * Double(node)
            body += Plot.text(String(names[node].prefix(9)), Plot.left - 6, y + 10, anchor: "end")
            for (change, end) in zip(
                changes,
                changes.dropFirst().map(\.time) + [experiment.duration]
            ) {
                guard let leader = change.leader, end > change.time else { continue }
                if !seen.contains(leader) { seen.append(leader) }
                let (start, color): (Double, Int) = (
                    x.position(change.time), (seen.firstIndex(of: leader) ?? 0) % Plot.colorCount
                )
                body += Plot.rectangle(
                    "bar c\(color)",
                    start,
                    y,
                    x.position(end) - start,
                    12,
                    title: "leader \(names[leader])"
                )
            }
        }
        return Plot.figure(
            "Leader of each node (blank: down or unable to write)",
            body,
            height: bottom + 42,
            legend: seen.map { names[$0] }
        )
    }
}
