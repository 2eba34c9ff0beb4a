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

        /// The relative change; infinite if one side has no value or the first is zero.
        var ratio: Double {
            guard let before, let after else { return .infinity }
            return (after - before) / abs(before)
        }
    }

    private struct Comparison: Encodable {
        var warnings: [String] = []
        var changes: [Change] = []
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
        for (index, old) in first.runs.enumerated() {
            // Runs are paired by their parameters, or else by position.
            let sameIndex: RunResult? =
                first.runs.count == second.runs.count ? second.runs[index] : nil
            let new: RunResult? = second.runs.first { $0.parameters == old.parameters } ?? sameIndex
            if let new, new.label != old.label {
                comparison.warnings.append("'\(old.label)' is compared with '\(new.label)'")
            } else if let new, new.links.map(\.conditions) != old.links.map(\.conditions) {
                comparison.warnings.append(
                    "the links differ\(old.label.isEmpty ? "" : " in '\(old.label)'")"
                )
            }
            let other: [String: Double] = new?.metrics ?? [:]
            for key in Set(old.metrics.keys).union(other.keys).sorted()
            where old.metrics[key] != other[key] {
                comparison.changes.append(
                    Change(run: old.label, metric: key, before: old.metrics[key], after: other[key])
                )
            }
        }
        return comparison
    }

    private static func text(_ comparison: Comparison) -> String {
        var grid: Grid = Grid(["metric", "first", "second", "change", ""])
        for change in comparison.changes {
            grid.add([
                change.metric.printable, Metric.text(change.before, of: change.metric),
                Metric.text(change.after, of: change.metric),
                change.ratio.isFinite
                    ? "\(change.ratio > 0 ? "+" : "")\(decimals(change.ratio * 100, 1)) %" : "-",
                change.run.printable,
            ])
        }
        let table: String = comparison.changes.isEmpty ? "all metrics are equal" : grid.text
        return (comparison.warnings.map(\.printable) + [table]).joined(separator: "\n")
    }
}
