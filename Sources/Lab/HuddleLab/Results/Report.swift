import Foundation
import HuddleConsole

/// The self-contained `report.html`, which needs no script and no network.
struct Report {
    private let result: ExperimentResult

    init(_ result: ExperimentResult) { self.result = result }

    var html: String {
        let summary: ExperimentSummary = result.summary
        let source: String =
            summary.backend == .simulated
            ? "Simulated in virtual time; a replay gives the same results."
            : "Measured with real processes (\(summary.backend)); a replay repeats the faults, but not the timing."
        return """
            <!DOCTYPE html>
            <html lang="en"><head><meta charset="utf-8"/>
            <meta name="viewport" content="width=device-width, initial-scale=1"/>
            <title>\(summary.name.escaped)</title><style>\(Self.style)</style></head><body>
            <h1>\(summary.name.escaped) \(Self.badge(summary.verdict))</h1>
            <p>\(result.experiment.nodeCount) nodes, \(significant(result.experiment.duration)) s per run, seed \(summary.seed). \(source)</p>
            \(hunt)<pre>\(summary.replay.escaped)</pre>
            \(result.runs.count > 1 ? StudyReport(result).html : "")\(result.runs.indices.map(section).joined())</body></html>

            """
    }

    private var hunt: String {
        guard let finding = result.finding else { return "" }
        let replays: String =
            finding.replays == 0
            ? "This schedule has not been replayed yet."
            : "This schedule failed in \(finding.failedReplays) of \(finding.replays) replays."
        return
            "<p>The hunt has shrunk the random faults from \(finding.originalFaultCount) to \(finding.faults.count). "
            + "\(replays) The <a href=\"\(Finding.firstFolder)/report.html\">first failure</a> has its own report.</p>\n"
    }

    private func links(ofRun index: Int) -> String {
        let folder: String = result.runs.count > 1 ? "run-\(index + 1)" : "."
        let safe: CharacterSet = CharacterSet.urlPathAllowed.subtracting(
            CharacterSet(charactersIn: "&'")
        )
        let links: [String] = result.runs[index].files.map {
            "<a href=\"\(folder)/\($0.addingPercentEncoding(withAllowedCharacters: safe) ?? "")\">\($0.escaped)</a>"
        }
        return links.isEmpty ? "" : "<p>Files: \(links.joined(separator: ", "))</p>\n"
    }

    private func section(_ index: Int) -> String {
        let run: Run = result.runs[index]
        let lines: HistoryTable = HistoryTable(
            run: run,
            names: result.experiment.nodes.all,
            budget: max(2000 / result.runs.count, 50)
        )
        let plots: [String] = [
            links(ofRun: index), HistoryPlot(run: run, experiment: result.experiment).html,
            lines.html,
            RunPlots(run: run, experiment: result.experiment).html,
            result.runs.count == 1 ? LaneComparison(cells: CellSummary.all(of: result)).html : "",
            faults(run.result),
        ]
        let outcome: RunResult = run.result
        let body: String =
            (outcome.problems + (outcome.warnings ?? []).map { "Warning: \($0)" })
            .map { "<p class=\"invalid\">\($0.escaped)</p>" }.joined()
            + Self.table(
                "Expectations",
                ["Result", "Expectation", "Observed", "Evidence"],
                outcome.expectations.map {
                    [$0.passed ? "✓ passed" : "✕ failed", $0.expectation, $0.observed, $0.support]
                }
            )
            + outcome.expectations.compactMap(\.output).filter { !$0.isEmpty }.map {
                "<pre>\($0.map(\.escaped).joined(separator: "\n"))</pre>\n"
            }.joined()
            + plots.joined()
            + Self.table(
                "Metrics",
                ["Metric", "Value"],
                outcome.metrics.sorted { $0.key < $1.key }.map { [$0, Metric.text($1, of: $0)] }
            )
        guard result.runs.count > 1 else { return body }
        return
            "<details\(outcome.verdict == .passed ? "" : " open=\"\"")><summary>\(outcome.label.escaped) "
            + "\(Self.badge(outcome.verdict))</summary>\(body)</details>\n"
    }

    private func faults(_ run: RunResult) -> String {
        let rows: [[String]] = run.links.map {
            [
                "\($0.links): \($0.conditions)",
                "\($0.packets)" + ($0.programPackets.map { " (\($0))" } ?? ""),
                "\(decimals($0.requestedLossPercent, 2)) ± \(decimals($0.lossIntervalPercent, 2)) %",
                "\(decimals($0.realizedLossPercent, 2)) %",
                "\(decimals($0.requestedDelayMilliseconds, 1)) ms",
                "\(decimals($0.realizedDelayMilliseconds, 1)) ms", "\($0.queueDrops)",
                "\($0.outcomes?.blocked ?? 0)",
            ]
        }
        let heading: [String] = [
            "Links", "Packets", "Requested loss", "Realized loss", "Requested delay",
            "Realized delay", "Queue drops", "Blocked",
        ]
        let scope: String =
            run.blockedProgramPackets.map {
                ", \($0) of them from programs. The number in parentheses counts the programs' own packets."
            }
            ?? (result.experiment.programs.isEmpty
                ? "."
                : ". Only Huddle's packets cross these links, and not those of a program's own sockets.")
        return Self.table("Requested and realized faults", heading, rows)
            + "<p class=\"legend\">± is the 95 % interval. Realized delay is measured, and includes queueing. "
            + "Partitions blocked \(run.blockedPackets) packets\(scope)</p>\n"
    }

    static func table(_ title: String, _ heading: [String], _ rows: [[String]]) -> String {
        guard !rows.isEmpty else { return "" }
        let body: [String] = rows.map {
            "<tr>\($0.map { "<td>\($0.escaped)</td>" }.joined())</tr>\n"
        }
        return
            "<table><caption>\(title)</caption><tr>\(heading.map { "<th>\($0)</th>" }.joined())</tr>\n\(body.joined())</table>\n"
    }

    private static func badge(_ verdict: Verdict) -> String {
        "<span class=\"\(verdict)\">\(verdict == .passed ? "✓" : "✕") \(verdict)</span>"
    }

    private static let style: String = """
        :root{color-scheme:light dark;--ink:#1b1f24;--paper:#fff;--rule:#d8dee4;--good:#176f2c;--bad:#c0262d}
        @media screen and (prefers-color-scheme:dark){
        :root{--ink:#e3e8ee;--paper:#12161c;--rule:#343c46;--good:#5fd27a;--bad:#ff8580}}
        body{font:15px/1.45 system-ui,sans-serif;color:var(--ink);background:var(--paper);max-width:860px;
        margin:2em auto;padding:0 1em;overflow-wrap:anywhere}
        h1 span{font-size:.7em;white-space:nowrap}.passed{color:var(--good)}.failed,.invalid{color:var(--bad)}
        pre{padding:.6em;border:1px solid var(--rule);white-space:pre-wrap}
        table{border-collapse:collapse;margin:1.4em 0;font-variant-numeric:tabular-nums;overflow-wrap:normal}
        td,th{padding:.25em .7em;border-bottom:1px solid var(--rule);text-align:left}th{font-weight:500}
        caption,figcaption{font-weight:600;text-align:left;padding-bottom:.3em}
        .maps{display:flex;flex-wrap:wrap;gap:0 2.5em}.map{margin:.7em 0}.map td{text-align:right}
        figure{margin:1.6em 0}svg{width:100%}text{fill:var(--ink);font-size:11.5px}
        summary{cursor:pointer;padding:.3em 0}.legend{font-size:.85em;margin:0}
        .legend span{display:inline-block;margin-right:1em}
        .grid{stroke:var(--rule)}.fault{fill:#e8590c;opacity:.16}.bar{fill:var(--c)}
        .hit{opacity:.3}.history{max-height:24em;overflow:auto;border:1px solid var(--rule)}
        .history table{margin:0;width:100%;font:12.5px/1.3 ui-monospace,monospace}
        .history td{vertical-align:top}.history td:last-child{width:100%;overflow-wrap:anywhere}
        .history th{white-space:nowrap}.edge{background:rgba(232,89,12,.2);font-weight:600}
        .line.margin{stroke-width:1.2}.witness{fill:var(--bad)}
        .area{fill:var(--c);opacity:.18}
        .line{fill:none;stroke:var(--c);stroke-width:2;stroke-linecap:round;stroke-linejoin:round}
        .d1{stroke-dasharray:7 5}.d2{stroke-dasharray:.1 5}.d3{stroke-dasharray:12 5 .1 5}
        .legend svg{width:2.6em;height:.6em;margin-right:.4em}
        .c0{--c:#1f83c9}.c1{--c:#e69f00}.c2{--c:#009e73}.c3{--c:#cc79a7}
        .c4{--c:#d55e00}.c5{--c:#6fc3f0}.c6{--c:#8b8b8b}.c7{--c:#8f6be0}
        """
}
