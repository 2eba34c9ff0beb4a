/// Bar charts that put TCP beside Huddle's lanes, for each cell of a matrix.
struct LaneComparison {
    private static let left: Double = 200
    private static let barHeight: Double = 12
    private static let cellLimit: Int = 24

    let cells: [CellSummary]

    var html: String {
        guard let name = cells.first?.runs.first?.result.congestionControl else { return "" }
        let tcp: String = "TCP (\(name))"
        return chart(
            "Round trip, 99th percentile (shorter is better)",
            axis: "Round trip (ms)",
            [
                ("Reliable lane", "reliable.rtt.p99", 0), (tcp, "tcp.rtt.p99", 1),
                ("Fast lane", "fast.rtt.p99", 2),
            ]
        )
            + chart(
                "Goodput (longer is better)",
                axis: "Goodput (Mbit/s)",
                [("Reliable lane", "bulk.goodput", 0), (tcp, "tcp.goodput", 1)]
            )
    }

    private func chart(
        _ title: String,
        axis: String,
        _ lanes: [(name: String, key: String, color: Int)]
    ) -> String {
        let shown: ArraySlice<CellSummary> = cells.prefix(Self.cellLimit)
        let scale: Double = lanes[0].key.hasSuffix(".goodput") ? 1e-6 : 1
        let values: [Double] = shown.flatMap { cell in
            lanes.compactMap { cell.estimates[$0.key]?.mean }
        }
        let measured: [String] = lanes.map(\.key).filter { key in
            shown.contains { $0.estimates[key] != nil }
        }
        guard measured.contains(lanes[1].key), measured.count > 1 else { return "" }
        let right: Double = Plot.right - 70
        let x: Plot.Axis = Plot.Axis(
            linearTo: (values.max() ?? 0) * scale,
            from: Self.left,
            to: right
        )
        let height: Double = Self.barHeight * Double(lanes.count) + 10
        let bottom: Double = 26 + height * Double(shown.count)
        var body: String = Plot.frame(x, label: axis, bottom: bottom, faults: [])
        for (row, cell) in shown.enumerated() {
            let top: Double = 30 + height * Double(row)
            let varying: [Parameter] = cell.parameters.filter { own in
                !cells.allSatisfy { $0.parameters.contains(own) }
            }
            let label: String = varying.map { "\($0.key) \($0.value)" }.joined(separator: ", ")
            body += Plot.text(
                String(label.prefix(32)),
                Self.left - 8,
                top + height / 2 - 1,
                anchor: "end"
            )
            for (index, lane) in lanes.enumerated() {
                guard let value = cell.estimates[lane.key]?.mean else { continue }
                let y: Double = top + Self.barHeight * Double(index)
                let end: Double = x.position(value * scale)
                let isBound: Bool = cell.estimates["\(lane.key.dropLast(4)).unfinished"] != nil
                let text: String = (isBound ? "≥ " : "") + Metric.text(value, of: lane.key)
                body += Plot.rectangle(
                    "bar c\(lane.color)",
                    Self.left,
                    y,
                    end - Self.left,
                    Self.barHeight - 2,
                    title: "\(lane.name): \(text)"
                )
                body += Plot.text(text, end + 4, y + 9, anchor: "start")
            }
        }
        return Plot.figure(title, body, height: bottom + 42, legend: lanes.map(\.name))
    }
}
