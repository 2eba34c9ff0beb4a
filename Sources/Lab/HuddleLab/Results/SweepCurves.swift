import HuddleConsole

/// Draws metrics against one parameter of the matrix, with their confidence intervals over the seeds.
struct SweepCurves {
    private let cells: [CellSummary]
    /// The parameter on the x axis: the last of those with the most values.
    private let axis: Int
    private let values: [String]

    /// Returns `nil` if no parameter varies.
    init?(cells: [CellSummary]) {
        let distinct: [[String]] = cells[0].parameters.indices.map { index in
            var seen: Set<String> = []
            return cells.map { $0.parameters[index].value }.filter { seen.insert($0).inserted }
        }
        guard
            let axis = distinct.indices.reversed().max(by: {
                distinct[$0].count < distinct[$1].count
            }),
            distinct[axis].count > 1
        else { return nil }
        self.cells = cells
        self.axis = axis
        values = distinct[axis]
    }

    /// Draws the metrics with these keys in one plot.
    func html(title: String, keys: [String]) -> String {
        let (scale, unit): (Double, String) = Metric.plotUnit(of: title)
        let positions: [Double] = positions
        var curves: [(name: String, points: [(x: Double, estimate: CellSummary.Estimate)])] = []
        for key in keys {
            for cell in cells {
                guard let estimate = cell.estimates[key],
                    let place = values.firstIndex(of: cell.parameters[axis].value)
                else { continue }
                let others: [String] = cell.parameters.indices.filter { $0 != axis }.map {
                    "\(cell.parameters[$0].key) \(cell.parameters[$0].value)"
                }
                let name: String = ((keys.count > 1 || others.isEmpty ? [key] : []) + others)
                    .joined(separator: ", ")
                let index: Int = curves.firstIndex { $0.name == name } ?? curves.count
                if index == curves.count { curves.append((name, [])) }
                curves[index].points.append((positions[place], estimate))
            }
        }
        let shown: [(name: String, points: [(x: Double, estimate: CellSummary.Estimate)])] =
            curves
            .prefix(Plot.colorCount * Plot.dashCount).map {
                ($0.name, $0.points.sorted { $0.x < $1.x })
            }
        var plot: Plot = Plot(
            title: "\(title) by \(cells[0].parameters[axis].key)",
            yLabel: "Mean over the seeds" + (unit.isEmpty ? "" : " (\(unit))"),
            series: shown.map { ($0.name, $0.points.map { ($0.x, $0.estimate.mean * scale) }) },
            styles: shown.indices.map { ($0 % Plot.colorCount, $0 / Plot.colorCount) }
        )
        plot.parameter = (cells[0].parameters[axis].key, Array(zip(positions, values)))
        plot.margins = shown.map { $0.points.map { ($0.estimate.margin ?? 0) * scale } }
        return plot.html
    }

    /// Numbers with one unit keep their distances, and other values are evenly spaced.
    private var positions: [Double] {
        let digits: [Substring] = values.map {
            $0.prefix { $0.isASCII && $0.isNumber || $0 == "." }
        }
        let units: Set<Substring> = Set(zip(values, digits).map { $0.dropFirst($1.count) })
        let numbers: [Double] = digits.compactMap { Double($0) }.filter { $0 < 1e15 }
        let isNumeric: Bool = units.count == 1 && Set(numbers).count == values.count
        return isNumeric ? numbers : values.indices.map(Double.init)
    }
}
