import HuddleConsole

/// The tables of an experiment's results; each has a column for every parameter of the matrix.
enum CSV {
    /// Returns a row for each sample.
    static func samples(_ result: ExperimentResult) -> String {
        let names: [String] = result.experiment.nodes.all.map(cell)
        let keys: [String] = result.experiment.cells[0].parameters.map(\.key)
        var text: String =
            "t_s,run,seed,from,to,metric,value\(keys.map { "," + $0 }.joined()),flow\r\n"
        for run in result.runs {
            let prefix: String = "\(cell(run.result.label)),\(run.result.seed)"
            let suffix: String = run.result.parameters.prefix(keys.count).map {
                "," + cell($0.value)
            }.joined()
            for sample in run.samples {
                let ends: String =
                    "\(sample.from.map { names[$0] } ?? ""),\(sample.to.map { names[$0] } ?? "")"
                let metric: String = sample.metric + (sample.isUnfinished ? ".unfinished" : "")
                text +=
                    "\(decimals(sample.time, 6)),\(prefix),\(ends),\(metric),\(number(sample.value, of: metric))\(suffix),\(sample.flow ?? "")\r\n"
            }
        }
        return text
    }

    /// Returns a row for each metric of each cell, with its mean and interval over the seeds.
    static func summary(_ result: ExperimentResult) -> String {
        let keys: [String] = result.experiment.cells[0].parameters.map(\.key)
        var rows: [[String]] = [keys + ["metric", "seeds", "mean", "low_95", "high_95"]]
        for summary in CellSummary.all(of: result) {
            for (key, estimate) in summary.estimates.sorted(by: { $0.key < $1.key }) {
                let limits: [String] =
                    estimate.margin.map {
                        [estimate.mean - $0, estimate.mean + $0].map { number($0, of: key) }
                    } ?? ["", ""]
                let values: [String] = [
                    cell(key), "\(estimate.count)", number(estimate.mean, of: key),
                ]
                rows.append(summary.parameters.map { cell($0.value) } + values + limits)
            }
        }
        return rows.map { $0.joined(separator: ",") + "\r\n" }.joined()
    }

    /// A program chooses its own scale, so its values are not rounded.
    private static func number(_ value: Double, of metric: String) -> String {
        metric.hasPrefix("program.") ? "\(value)" : decimals(value, 3)
    }

    /// Quotes text for CSV, and keeps a spreadsheet from evaluating it as a formula.
    private static func cell(_ text: String) -> String {
        let isFormula: Bool = text.unicodeScalars.first.map("=+-@".unicodeScalars.contains) ?? false
        let safe: String = (isFormula ? "'" : "") + text.printable
        guard safe.unicodeScalars.contains(where: ",;\"".unicodeScalars.contains) else {
            return safe
        }
        return "\"" + safe.unicodeScalars.map { $0 == "\"" ? "\"\"" : String($0) }.joined() + "\""
    }
}
