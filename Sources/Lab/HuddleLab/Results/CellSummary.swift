/// The runs of one cell of the matrix, and the means of their metrics over the seeds.
struct CellSummary {
    /// One metric over the runs that have it.
    struct Estimate {
        let count: Int
        let mean: Double
        /// Half the width of Student's 95 % interval; `nil` for a single value.
        let margin: Double?

        /// Formats the estimate of the metric with this key.
        func text(of key: String) -> String {
            Metric.text(mean, of: key) + (margin.map { " ± \(Metric.text($0, of: key))" } ?? "")
        }
    }

    let parameters: [Parameter]
    let runs: [Run]
    private(set) var estimates: [String: Estimate] = [:]

    static func all(of result: ExperimentResult) -> [CellSummary] {
        let repeats: Int = result.experiment.repeats
        return result.experiment.cells.enumerated().map { index, cell in
            CellSummary(
                cell.parameters,
                runs: Array(result.runs[(index * repeats)...].prefix(repeats))
            )
        }
    }

    private init(_ parameters: [Parameter], runs: [Run]) {
        (self.parameters, self.runs) = (parameters, runs)
        for key in Set(runs.flatMap(\.result.metrics.keys)) {
            let values: [Double] = runs.compactMap {
                $0.result.metrics[key] ?? Metric.valueIfOmitted(key)
            }
            let mean: Double = values.reduce(0, +) / Double(values.count)
            // The difference from a constant has the interval of the mean itself.
            let interval: ClosedRange<Double>? = MeanDifference([0, 0], values)?.interval(
                confidence: 0.95
            )
            estimates[key] = Estimate(
                count: values.count,
                mean: mean,
                margin: interval.map { ($0.upperBound - $0.lowerBound) / 2 }
            )
        }
    }
}
