import HuddleConsole

/// The part of the report that compares the cells of a matrix, each over its seeds.
struct StudyReport {
    private static let heatMaps: [String] =
        RunPlots.latencies.flatMap { ["\($0.key).p99", "\($0.key).p999"] } + [
            "fast.loss", "bulk.goodput", "tcp.goodput", "failover.time.max", "queue.delay.p50",
            "queue.drops",
        ]

    private let experiment: Experiment
    private let cells: [CellSummary]

    init(_ result: ExperimentResult) {
        (experiment, cells) = (result.experiment, CellSummary.all(of: result))
    }

    var html: String {
        let keys: [String] = Set(cells.flatMap(\.estimates.keys)).sorted()
        let note: String =
            experiment.repeats > 1
            ? "<p>Figures are means over \(experiment.repeats) seeds, with their 95 % confidence intervals. Distributions pool the seeds.</p>\n"
            : ""
        let figures: String
        if cells.count > 1 {
            let custom: [String] = keys.filter {
                $0.hasPrefix("program.") && ($0.hasSuffix(".p50") || $0.hasSuffix(".p99"))
                    && !$0.contains("(")
            }
            // A figure over several flows is shown for each of them instead.
            let shown: [(name: String, keys: [String])] = (Self.heatMaps + custom).map { name in
                let flows: [String] = keys.filter { $0 != name && Metric.withoutFlow($0) == name }
                return (name, flows.isEmpty ? [name] : flows)
            }
            let curves: SweepCurves? = SweepCurves(cells: cells)
            figures =
                shown.filter { !$0.name.hasSuffix(".p999") }.compactMap {
                    curves?.html(title: $0.name, keys: $0.keys)
                }.joined()
                + "<div class=\"maps\">\(shown.flatMap(\.keys).map(heatMap).joined())</div>\n"
        } else {
            let rows: [[String]] = cells[0].estimates.sorted { $0.key < $1.key }.map {
                [$0, $1.text(of: $0), "\($1.count)"]
            }
            figures = Report.table("Metrics over the seeds", ["Metric", "Mean", "Seeds"], rows)
        }
        return "<h2>\(cells.count > 1 ? "Matrix" : "Seeds")</h2>\n" + note
            + LaneComparison(cells: cells).html + figures
            + RunPlots.latencies.map { distributions(of: $0.key, title: $0.value) }.joined()
            + "<h2>Runs</h2>\n"
    }

    private static func label(_ parameters: some Sequence<Parameter>) -> String {
        parameters.map { "\($0.key) \($0.value)" }.joined(separator: ", ")
    }

    /// Draws a curve for each cell; the first parameter that varies decides its color, and the others its dashes.
    private func distributions(of metric: String, title: String) -> String {
        let varying: Int =
            cells[0].parameters.indices.first { index in
                cells.contains { $0.parameters[index] != cells[0].parameters[index] }
            } ?? 0
        let width: Int = cells.prefix {
            $0.parameters.prefix(varying + 1) == cells[0].parameters.prefix(varying + 1)
        }.count
        let shown: [Int] = cells.indices.filter {
            $0 / width < Plot.colorCount && $0 % width < Plot.dashCount
        }
        let series: [(name: String, points: [Plot.Point])] = shown.map { index in
            (
                cells.count > 1 ? Self.label(cells[index].parameters) : "all seeds",
                RunPlots.distribution(
                    of: cells[index].runs.flatMap { $0.samples.filter { $0.metric == metric } },
                    from: experiment.warmup
                )
            )
        }
        return Plot(
            title: title
                + (shown.count < cells.count ? ", \(shown.count) of \(cells.count) cells" : ""),
            yLabel: "Samples at or below (%)",
            series: series,
            styles: shown.map { ($0 / width, $0 % width) }
        ).html
    }

    /// Shows one metric for all cells, with the last parameter as columns.
    private func heatMap(of key: String) -> String {
        guard let highest = cells.compactMap({ $0.estimates[key]?.mean }).max() else { return "" }
        let width: Int = cells.prefix { $0.parameters.dropLast() == cells[0].parameters.dropLast() }
            .count
        func heading(_ parameters: ArraySlice<Parameter>) -> String {
            "<th>\(Self.label(parameters).escaped)</th>"
        }
        let rows: [String] = stride(from: 0, to: cells.count, by: width).map { start in
            let row: [String] = cells[start...].prefix(width).map { cell in
                let shade: String = decimals(
                    highest > 0 ? 0.55 * (cell.estimates[key]?.mean ?? 0) / highest : 0,
                    2
                )
                let mark: String = cell.runs.allSatisfy { $0.result.verdict == .passed } ? "" : " ✕"
                return
                    "<td style=\"background:rgba(40,130,220,\(shade))\">\(cell.estimates[key]?.text(of: key) ?? "-")\(mark)</td>"
            }
            return "<tr>\(heading(cells[start].parameters.dropLast()))\(row.joined())</tr>"
        }
        let columns: String = cells.prefix(width).map { heading($0.parameters.suffix(1)) }.joined()
        return
            "<table class=\"map\"><caption>\(key.escaped)</caption><tr><th></th>\(columns)</tr>\(rows.joined())</table>\n"
    }
}
