import Huddle
import HuddleConsole
import HuddleLab

/// `huddle lab diff`: lists the metrics that differ between two result folders.
enum DiffCommand {
    private struct Change: Encodable {
        let run: String
        let metric: String
        let before: Double?
        let after: Double?
        /// Whether both results have this run.
        let isPaired: Bool

        /// The relative change; infinite if one side has no value or the first is zero.
        var ratio: Double {
            guard let before, let after else { return .infinity }
            return (after - before) / abs(before)
        }

        var difference: RegressionGate.Difference {
            let omitted: Double? = Metric.valueIfOmitted(metric)
            guard let old = before ?? omitted, let new = after ?? omitted else {
                return .init(metric: metric, base: before, interval: nil, isOneSided: true)
            }
            return .init(metric: metric, base: old, interval: new - old...new - old)
        }
    }

    private struct Comparison: Encodable {
        var warnings: [String] = []
        var changes: [Change] = []
        /// The labels of the runs that have no counterpart.
        var onlyInFirst: [String] = []
        var onlyInSecond: [String] = []
        /// The comparison of the means, which decides if both experiments were repeated.
        var estimates: [RepeatedComparison.Estimate]?
        /// The outcome of `--fail-over`.
        var verdict: RegressionGate.Outcome?
    }

    static func run(_ invocation: Invocation) throws(Failure) -> Int32 {
        let first: ExperimentSummary = try RunDirectory(invocation.operands[1]).readSummary()
        let second: ExperimentSummary = try RunDirectory(invocation.operands[2]).readSummary()
        let keys: Set<String> = Set((first.runs + second.runs).flatMap(\.metrics.keys))
        let gate: RegressionGate? = try RegressionGate(invocation, keys: keys)
        let repeated: RepeatedComparison? = RepeatedComparison(first, second)
        var comparison: Comparison = compare(first, second)
        comparison.estimates = repeated?.estimates
        var doubt: String? =
            [first.verdict, second.verdict].contains(.invalid) ? "a run is invalid" : nil
        if repeated == nil, gate != nil,
            first.seed != second.seed || first.backend != .simulated || second.backend != .simulated
        {
            let warning: String =
                "single runs also differ by chance; give the experiment 'repeat: 5' for confidence intervals"
            comparison.warnings.append(warning)
            doubt = doubt ?? "a single run cannot tell a change from chance"
        }
        let conclusion: (outcome: RegressionGate.Outcome, text: String, exitCode: Int32)? = gate?
            .conclude(
                repeated?.differences ?? comparison.changes.map(\.difference),
                hasUnpairedRun: repeated?.hasUnpairedCell
                    ?? comparison.changes.contains { !$0.isPaired },
                doubt: doubt
            )
        comparison.verdict = conclusion?.outcome
        let table: [String] =
            repeated.map {
                (differingFacts(first, second) + $0.notes).map(\.printable) + [$0.text(gate: gate)]
            }
            ?? [text(comparison)]
        let lines: [String] = table + (conclusion.map { [$0.text.printable] } ?? [])
        Terminal.print(
            invocation.wantsJSON ? RunDirectory.json(comparison) : lines.joined(separator: "\n")
        )
        return conclusion?.exitCode ?? ExitCode.success
    }

    private static func differingFacts(
        _ first: ExperimentSummary,
        _ second: ExperimentSummary
    ) -> [String] {
        let facts: [(String, String, String)] = [
            ("name", first.name, second.name), ("backend", "\(first.backend)", "\(second.backend)"),
            ("seed", "\(first.seed)", "\(second.seed)"),
            ("verdict", "\(first.verdict)", "\(second.verdict)"),
            ("number of runs", "\(first.runs.count)", "\(second.runs.count)"),
        ]
        return facts.filter { $0.1 != $0.2 }.map { "the \($0.0) differs: \($0.1) and \($0.2)" }
    }

    private static func compare(
        _ first: ExperimentSummary,
        _ second: ExperimentSummary
    ) -> Comparison {
        var comparison: Comparison = Comparison(warnings: differingFacts(first, second))
        for (old, new) in pairUp(first.runs, second.runs, where: haveSameParameters) {
            let label: String = old?.label ?? new?.label ?? ""
            if let old, let new {
                if !haveSameParameters(old, new) {
                    comparison.warnings.append("'\(label)' is compared with '\(new.label)'")
                } else if new.links.map(\.conditions) != old.links.map(\.conditions) {
                    comparison.warnings.append(
                        "the links differ\(label.isEmpty ? "" : " in '\(label)'")"
                    )
                }
            } else if new == nil {
                comparison.onlyInFirst.append(label)
            } else {
                comparison.onlyInSecond.append(label)
            }
            let (before, after): ([String: Double], [String: Double]) = (
                old?.metrics ?? [:], new?.metrics ?? [:]
            )
            for key in Set(before.keys).union(after.keys).sorted() where before[key] != after[key] {
                // Older results lack this count, which is no change while it is zero.
                if key == "fast.dropped", before[key] ?? 0 == after[key] ?? 0 { continue }
                // They also lack p999, as does a run with fewer than 1,000 samples.
                if key.hasSuffix(".p999"), old != nil, new != nil,
                    before[key] == nil || after[key] == nil
                {
                    continue
                }
                comparison.changes.append(
                    Change(
                        run: label,
                        metric: key,
                        before: before[key],
                        after: after[key],
                        isPaired: old != nil && new != nil
                    )
                )
            }
        }
        return comparison
    }

    private static func haveSameParameters(_ one: RunResult, _ other: RunResult) -> Bool {
        one.parameters.count == other.parameters.count
            && one.parameters.allSatisfy(other.parameters.contains)
    }

    private static func text(_ comparison: Comparison) -> String {
        var grid: Grid = Grid(["metric", "first", "second", "change", ""])
        let changes: [Change] = comparison.changes.filter(\.isPaired)
        for change in changes {
            grid.add([
                change.metric.printable, Metric.text(change.before, of: change.metric),
                Metric.text(change.after, of: change.metric),
                change.ratio.isFinite
                    ? "\(change.ratio > 0 ? "+" : "")\(decimals(change.ratio * 100, 1)) %" : "-",
                change.run.printable,
            ])
        }
        let unpaired: [String] = [
            ("first", comparison.onlyInFirst), ("second", comparison.onlyInSecond),
        ]
        .flatMap { side, labels in
            labels.map { "only in the \(side): \($0.isEmpty ? "the run without parameters" : $0)" }
        }
        let equal: String =
            unpaired.isEmpty ? "all metrics are equal" : "no metric differs in a run that both have"
        return
            ((comparison.warnings + unpaired).map(\.printable) + [
                changes.isEmpty ? equal : grid.text
            ])
            .joined(separator: "\n")
    }
}
