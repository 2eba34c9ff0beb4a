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
        let comparison: Comparison = try compare(
            RunDirectory(invocation.operands[1]).readSummary(),
            RunDirectory(invocation.operands[2]).readSummary()
        )
        Terminal.print(invocation.wantsJSON ? RunDirectory.json(comparison) : text(comparison))
        let isOver: Bool = comparison.changes.contains { change in
            limit.map { abs(change.ratio) > $0 } ?? false
        }
        return isOver ? ExitCode.expectation : ExitCode.success
    }

    private static func compare(
        _ first: ExperimentSummary,
        _ second: ExperimentSummary
    ) -> Comparison {
        var comparison: Comparison = Comparison()
        let facts: [(String, String, String)] = [
            ("name", first.name, second.name), ("backend", "\(first.backend)", "\(second.backend)"),
            ("seed", "\(first.seed)", "\(second.seed)"),
            ("verdict", "\(first.verdict)", "\(second.verdict)"),
            ("number of runs", "\(first.runs.count)", "\(second.runs.count)"),
        ]
        comparison.warnings = facts.filter { $0.1 != $0.2 }.map {
            "the \($0.0) differs: \($0.1) and \($0.2)"
        }
        for (old, new) in pairs(first.runs, second.runs) {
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

    /// Pairs runs by their parameters; if none match and both sides have equally many, by position.
    private static func pairs(
        _ first: [RunResult],
        _ second: [RunResult]
    ) -> [(RunResult?, RunResult?)] {
        var unpaired: [RunResult] = second
        let matched: [(RunResult?, RunResult?)] = first.map { old in
            (
                old,
                unpaired.firstIndex { haveSameParameters(old, $0) }.map { unpaired.remove(at: $0) }
            )
        }
        if first.count == second.count, unpaired.count == second.count {
            return zip(first, second).map { ($0, $1) }
        }
        return matched + unpaired.map { (nil, $0) }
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
