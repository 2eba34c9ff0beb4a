import Huddle
import HuddleConsole
import HuddleLab
import MeshFaults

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
    }

    private struct Comparison: Encodable {
        var warnings: [String] = []
        var changes: [Change] = []
        /// The labels of the runs that have no counterpart.
        var onlyInFirst: [String] = []
        var onlyInSecond: [String] = []
        /// The comparison of the means, which decides if both experiments were repeated.
        var estimates: [RepeatedComparison.Estimate]?
    }

    static func run(_ invocation: Invocation) throws(Failure) -> Int32 {
        var limit: Double?
        do {
            limit = try invocation.value("--fail-over").map {
                try FaultUnits.probability($0, "--fail-over")
            }
        } catch {
            throw .usage("\(error)", command: "lab")
        }
        let first: ExperimentSummary = try RunDirectory(invocation.operands[1]).readSummary()
        let second: ExperimentSummary = try RunDirectory(invocation.operands[2]).readSummary()
        var comparison: Comparison = compare(first, second)
        if let repeated = RepeatedComparison(first, second) {
            comparison.estimates = repeated.estimates
            let notes: [String] = differingFacts(first, second) + repeated.notes
            Terminal.print(
                invocation.wantsJSON
                    ? RunDirectory.json(comparison)
                    : (notes.map(\.printable) + [repeated.text(limit: limit)]).joined(
                        separator: "\n"
                    )
            )
            guard let limit else { return ExitCode.success }
            let isOver: Bool =
                repeated.estimates.contains { $0.exceeds(limit) } || repeated.hasUnpairedCell
            return isOver ? ExitCode.expectation : ExitCode.success
        }
        if limit != nil, first.seed != second.seed || first.backend != .simulated {
            comparison.warnings.append(
                "single runs also differ by chance; give the experiment 'repeat: 5' for confidence intervals"
            )
        }
        Terminal.print(invocation.wantsJSON ? RunDirectory.json(comparison) : text(comparison))
        let isOver: Bool = comparison.changes.contains { change in
            limit.map { abs(change.ratio) > $0 } ?? false
        }
        return isOver ? ExitCode.expectation : ExitCode.success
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
