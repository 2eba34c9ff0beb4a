import HuddleConsole
import HuddleLab

/// Compares two results of a repeated experiment by the means over their seeds.
struct RepeatedComparison {
    /// One metric of one cell of the matrix.
    struct Estimate: Encodable {
        let run: String
        let metric: String
        /// The means; absent if no run of that side has the metric.
        let before: Double?
        let after: Double?
        /// The confidence interval of `after - before`; absent if a side has fewer than two values.
        var interval: [Double]?
        /// Whether every run of one side has the metric, and none of the other.
        var isOneSided: Bool = false

        /// Whether the interval excludes zero.
        var differs: Bool { interval.map { max($0[0], -$0[1]) > 0 } ?? isOneSided }

        var difference: RegressionGate.Difference {
            .init(
                metric: metric,
                base: before,
                interval: interval.map { $0[0]...$0[1] },
                isOneSided: isOneSided
            )
        }
    }

    /// All metrics, also those whose means are equal.
    private(set) var differences: [RegressionGate.Difference] = []
    private(set) var estimates: [Estimate] = []
    /// Describes the cells that have no exact counterpart.
    private(set) var notes: [String] = []
    private(set) var hasUnpairedCell: Bool = false

    /// Returns `nil` unless both results come from an experiment with `repeat`.
    init?(_ first: ExperimentSummary, _ second: ExperimentSummary) {
        let (old, new): ([[RunResult]], [[RunResult]]) = (Self.cells(first), Self.cells(second))
        guard !old.isEmpty, !new.isEmpty, (old + new).allSatisfy({ $0.count > 1 }) else {
            return nil
        }
        var means: [MeanDifference?] = []
        for pair in pairUp(old, new, where: { Self.settings($0[0]) == Self.settings($1[0]) }) {
            guard let before = pair.0, let after = pair.1 else {
                notes += [("first", pair.0), ("second", pair.1)].compactMap { side, runs in
                    runs.map { "only in the \(side): \(Self.label($0[0]))" }
                }
                hasUnpairedCell = true
                continue
            }
            if Self.settings(before[0]) != Self.settings(after[0]) {
                notes.append(
                    "'\(Self.label(before[0]))' is compared with '\(Self.label(after[0]))'"
                )
            } else if before[0].links.map(\.conditions) != after[0].links.map(\.conditions),
                !notes.contains("the links differ")
            {
                notes.append("the links differ")
            }
            for key in Set((before + after).flatMap(\.metrics.keys)).sorted() {
                let (one, other): ([Double], [Double]) = (
                    Self.values(key, before), Self.values(key, after)
                )
                // A run with fewer than 1,000 samples has no p999.
                if key.hasSuffix(".p999"), one.isEmpty || other.isEmpty { continue }
                var estimate: Estimate = Estimate(
                    run: Self.label(before[0]),
                    metric: key,
                    before: Statistic.mean.value(ofSorted: one),
                    after: Statistic.mean.value(ofSorted: other)
                )
                estimate.isOneSided =
                    one.isEmpty && other.count == after.count
                    || other.isEmpty && one.count == before.count
                estimates.append(estimate)
                means.append(MeanDifference(one, other))
            }
        }
        // Among many metrics, some would leave their own 95 % interval by chance (Bonferroni's correction).
        let confidence: Double = 1 - 0.05 / Double(max(means.count { $0?.varies == true }, 1))
        for (index, difference) in means.enumerated() {
            estimates[index].interval = difference.map { $0.interval(confidence: confidence) }.map {
                [$0.lowerBound, $0.upperBound]
            }
        }
        differences = estimates.map(\.difference)
        estimates.removeAll { $0.before == $0.after }
    }

    /// Formats the estimates, and marks those that exceed the limit.
    func text(gate: RegressionGate?) -> String {
        guard !estimates.isEmpty else { return "all metrics are equal" }
        var grid: Grid = Grid(["metric", "first", "second", "change", "95 % interval", "", ""])
        for estimate in estimates {
            func change(_ difference: Double) -> String {
                let base: Double = abs(estimate.before ?? 0)
                return (difference > 0 ? "+" : "")
                    + (base > 0
                        ? "\(decimals(difference / base * 100, 1)) %" : decimals(difference, 2))
            }
            grid.add([
                estimate.metric.printable, Metric.text(estimate.before, of: estimate.metric),
                Metric.text(estimate.after, of: estimate.metric),
                estimate.before.flatMap { before in estimate.after.map { change($0 - before) } }
                    ?? "-",
                estimate.interval?.map(change).joined(separator: " to ") ?? "-",
                gate?.judge(estimate.difference) == .over
                    ? Style.red("OVER") : estimate.differs ? "differs" : "",
                estimate.run.printable,
            ])
        }
        return grid.text + "\n"
            + Style.dim("means over the seeds; the intervals hold together with 95 % confidence")
    }

    private static func settings(_ run: RunResult) -> [String] {
        run.parameters.filter { $0.key != "seed" }.map { "\($0.key) \($0.value)" }.sorted()
    }

    private static func label(_ run: RunResult) -> String { settings(run).joined(separator: ", ") }

    private static func cells(_ summary: ExperimentSummary) -> [[RunResult]] {
        summary.runs.reduce(into: []) { cells, run in
            guard run.parameters.contains(where: { $0.key == "seed" }),
                let index = cells.firstIndex(where: { settings($0[0]) == settings(run) })
            else { return cells.append([run]) }
            cells[index].append(run)
        }
    }

    private static func values(_ key: String, _ runs: [RunResult]) -> [Double] {
        runs.compactMap {
            $0.metrics[key] ?? Metric.valueIfOmitted(key)
        }
    }
}

/// Pairs the items that match; if none do and both sides have equally many, by position.
func pairUp<Item>(
    _ first: [Item],
    _ second: [Item],
    where matches: (Item, Item) -> Bool
) -> [(Item?, Item?)] {
    var unpaired: [Item] = second
    let matched: [(Item?, Item?)] = first.map { old in
        (old, unpaired.firstIndex { matches(old, $0) }.map { unpaired.remove(at: $0) })
    }
    if first.count == second.count, unpaired.count == second.count {
        return zip(first, second).map { ($0, $1) }
    }
    return matched + unpaired.map { (nil, $0) }
}
