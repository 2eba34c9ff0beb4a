/// The plots of one run.
struct RunPlots {
    static let latencies: KeyValuePairs<String, String> = [
        "reliable.rtt": "Reliable round trip", "fast.rtt": "Fast round trip",
        "reliable.latency": "Reliable one way", "fast.age": "Fast one way",
        "state.latency": "Write", "tcp.rtt": "TCP round trip", "tcp.latency": "TCP one way",
        "queue.delay": "Queue delay",
    ]

    let run: Run
    let experiment: Experiment

    var html: String {
        let flows: [(name: String, samples: [Sample])] = Self.latencies.flatMap { metric, title in
            split(metric, byNodes: false).map { ($0.key(title, gap: " "), $0.samples) }
        }
        let distributions: [(name: String, points: [Plot.Point])] = flows.map {
            ($0.name, Self.distribution(of: $0.samples, from: experiment.warmup))
        }
        let cumulative: Plot = Plot(
            title: "Latency distribution",
            yLabel: "Samples at or below (%)",
            series: distributions.filter { !$0.points.isEmpty }
        )
        let latency: [(name: String, points: [Plot.Point])] = flows.map {
            ($0.name, worstLatency(of: $0.samples))
        }
        return cumulative.html + overTime("Latency over time", "Maximum per interval (ms)", latency)
            + goodput(of: "bulk.goodput", title: "Goodput")
            + goodput(of: "tcp.goodput", title: "TCP goodput") + programs
            + (run.usesHuddle ? leaders : "")
    }

    /// Returns about 100 points of the cumulative distribution.
    static func distribution(of samples: [Sample], from warmup: Double) -> [Plot.Point] {
        let values: [Double] = samples.filter { $0.time >= warmup }.map(\.value).sorted()
        guard !values.isEmpty else { return [] }
        return (Array(stride(from: 0.0, through: 99, by: 1)) + [99.5, 99.9, 100]).map { percent in
            (values[max(Int((Double(values.count) * percent / 100).rounded(.up)) - 1, 0)], percent)
        }
    }

    private var faults: [RoomHistory.Interval] { run.history.orderedFaults }

    private func split(_ metric: String, byNodes: Bool) -> [Series] {
        Series.split(
            run.samples.filter { $0.metric == metric },
            byNodes: byNodes,
            names: experiment.nodes.all
        )
    }

    private func overTime(
        _ title: String,
        _ label: String,
        _ series: [(name: String, points: [Plot.Point])]
    ) -> String {
        let present: [(name: String, points: [Plot.Point])] = series.filter {
            $0.points.contains { !$0.y.isNaN }
        }
        return Plot(
            title: title,
            yLabel: label,
            series: present,
            duration: run.end,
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
        let groups: [Int: [Sample]] = Dictionary(grouping: samples) {
            Int(min($0.time, experiment.duration) / width + 1e-6)
        }
        return (0...Int(experiment.duration / width)).map { index in
            (
                (Double(index) + 0.5) * width,
                statistic.value(ofSorted: groups[index, default: []].map(\.value).sorted()) ?? .nan
            )
        }
    }

    private func worstLatency(of samples: [Sample]) -> [Plot.Point] {
        let slowest: Double =
            experiment.workloads.filter { $0.kind != .bulk }.map(\.rate).min() ?? 1
        return intervals(
            samples,
            atLeast: samples.first?.metric == "queue.delay" ? 0 : 1 / slowest,
            .max
        )
    }

    private func goodput(of metric: String, title: String) -> String {
        let names: [String] = experiment.nodes.all
        let streams: [(pair: NodePair, samples: [Sample])] = split(metric, byNodes: true).prefix(
            Plot.colorCount
        ).map {
            (NodePair(from: $0.samples[0].from ?? 0, to: $0.samples[0].to ?? 0), $0.samples)
        }
        let series: [(name: String, points: [Plot.Point])] = streams.map { pair, samples in
            let points: [Plot.Point] =
                samples.count <= 100
                ? samples.map { ($0.time, $0.value) } : intervals(samples, atLeast: 2, .mean)
            let name: String = "\(samples[0].flow ?? ""): \(names[pair.from]) → \(names[pair.to])"
            return (name, points.map { ($0.x, $0.y / 1e6) })
        }
        let areas: [[Plot.Point]] = streams.map { capacity(of: $0.pair) }
        return Plot(
            title: "\(title) over time"
                + (areas.allSatisfy(\.isEmpty) ? "" : " (shaded: link capacity)"),
            yLabel: "Goodput (Mbit/s)",
            series: series,
            duration: run.end,
            faults: faults,
            areas: areas
        ).html
    }

    /// Returns the outline of a link's capacity in Mbit/s, or nothing if it never has a limit.
    private func capacity(of pair: NodePair) -> [Plot.Point] {
        let width: Double = max(experiment.duration / 200, 0.25)
        let steps: [Plot.Point] = stride(from: 0, to: experiment.duration, by: width).flatMap {
            start -> [Plot.Point] in
            let rate: Double = run.schedule.capacity(of: pair, during: start..<start + width) / 1e6
            return [(start, rate), (start + width, rate)]
        }
        return steps.contains { $0.y.isFinite && $0.y > 0 }
            ? [(0, 0)] + steps + [(experiment.duration, 0)] : []
    }

    /// Draws each metric of the programs, with a line for each program and node.
    private var programs: String {
        let metrics: [String: [Sample]] = Dictionary(
            grouping: run.samples.filter { $0.metric.hasPrefix("program.") },
            by: \.metric
        )
        return metrics.sorted { $0.key < $1.key }.map { name, samples in
            let hasFlows: Bool = samples.contains { $0.flow != samples[0].flow }
            let series: [(name: String, points: [Plot.Point])] = Series.split(
                samples,
                byNodes: true,
                names: experiment.nodes.all
            )
            .prefix(Plot.colorCount).map(\.samples).map { own in
                (
                    (hasFlows ? "\(own[0].flow ?? ""): " : "")
                        + experiment.nodes.all[own[0].from ?? 0],
                    intervals(
                        own,
                        atLeast: min(2 * experiment.duration / Double(own.count), 1),
                        .mean
                    )
                )
            }
            return overTime("\(name) over time", "Mean per interval", series)
        }.joined()
    }

    /// Draws a row for each node, colored by the leader that it follows.
    private var leaders: String {
        let names: [String] = experiment.nodes.all
        let x: Plot.Axis = Plot.Axis(
            linearTo: run.end,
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
            "Huddle's leader on each node (blank: down or unable to write)",
            body,
            height: bottom + 42,
            legend: seen.map { names[$0] }
        )
    }
}
