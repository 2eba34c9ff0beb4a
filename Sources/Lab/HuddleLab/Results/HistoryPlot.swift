import HuddleConsole

/// Draws the faults of a run, and the JSON lines of each node's programs, on one time axis.
struct HistoryPlot {
    private static let rowHeight: Double = 20
    private static let faultLimit: Int = 32

    let run: Run
    let experiment: Experiment

    var html: String {
        let faults: [RoomHistory.Interval] = run.history.orderedFaults
        guard !run.lines.isEmpty || !faults.isEmpty else { return "" }
        let named: ArraySlice<RoomHistory.Interval> = faults.prefix(Self.faultLimit)
        let x: Plot.Axis = Plot.Axis(
            linearTo: run.end,
            isExact: true,
            from: Plot.left,
            to: Plot.right
        )
        let witness: [ClientOperation] = run.result.expectations.flatMap(\.witness)
        let bottom: Double = top(of: named.count + experiment.nodeCount + witness.count)
        var body: String = Plot.frame(x, label: "Time (s)", bottom: bottom, faults: [])
        for (row, fault) in named.enumerated() {
            let label: String = String(fault.detail.text.prefix(90))
            let left: Double = min(
                x.position(fault.start) + 3,
                Plot.right - 6.2 * Double(label.count)
            )
            body +=
                band(fault, row: row, x)
                + Plot.text(label, left, top(of: row) + 14, anchor: "start")
        }
        var categories: [String] = []
        for (node, name) in experiment.nodes.all.enumerated() {
            let row: Int = named.count + node
            body += Plot.text(
                String(name.prefix(9)),
                Plot.left - 6,
                top(of: row) + 14,
                anchor: "end"
            )
            for fault in faults where fault.detail.nodes.contains(node) {
                body += band(fault, row: row, x)
            }
            // Lines of one category share a mark if they fall on the same two units of the axis.
            var drawn: Set<[Int]> = []
            for line in run.lines where line.node == node {
                let color: Int = Self.color(of: line.category, among: &categories)
                guard drawn.insert([Int(x.position(line.time) / 2), color]).inserted else {
                    continue
                }
                body += Plot.rectangle(
                    "bar c\(color)",
                    x.position(line.time) - 1,
                    top(of: row) + 4,
                    2,
                    12,
                    title: "\(decimals(line.time, 3)) s: \(line.text.prefix(120))"
                )
            }
        }
        for (row, operation) in zip((named.count + experiment.nodeCount)..., witness) {
            body += bar(for: operation, row: row, x)
        }
        return Plot.figure(
            run.lines.isEmpty
                ? "Faults, and the nodes that they hit"
                : witness.isEmpty
                    ? "Faults, and each node's history (point at a mark to read its line)"
                    : "Faults, each node's history, and in red the operations that contradict each other",
            body,
            height: bottom + 42,
            legend: categories
        )
    }

    private func top(of row: Int) -> Double { 26 + Self.rowHeight * Double(row) }

    /// Draws an operation from its invocation to its outcome, with its text on the side that has more room.
    private func bar(for operation: ClientOperation, row: Int, _ x: Plot.Axis) -> String {
        let start: Double = x.position(operation.invocation.time)
        let end: Double = max(x.position(operation.completion?.time ?? run.end), start + 3)
        let isTextAfter: Bool = Plot.right - end > start - Plot.left
        return Plot.text(
            String((operation.invocation.node ?? "").prefix(9)),
            Plot.left - 6,
            top(of: row) + 14,
            anchor: "end"
        )
            + Plot.rectangle(
                "witness",
                start,
                top(of: row) + 4,
                end - start,
                12,
                title: operation.description
            )
            + Plot.text(
                String(operation.text.prefix(48)),
                isTextAfter ? end + 4 : start - 4,
                top(of: row) + 14,
                anchor: isTextAfter ? "start" : "end"
            )
    }

    private func band(_ fault: RoomHistory.Interval, row: Int, _ x: Plot.Axis) -> String {
        Plot.rectangle(
            "fault hit",
            x.position(fault.start),
            top(of: row) + 1,
            max(x.position(fault.end) - x.position(fault.start), 1),
            Self.rowHeight - 2,
            title: fault.detail.text
        )
    }

    private static func color(of category: String, among categories: inout [String]) -> Int {
        if let index = categories.firstIndex(of: category) { return index }
        if categories.count < Plot.colorCount {
            categories.append(categories.count == Plot.colorCount - 1 ? "other" : category)
        }
        return categories.count - 1
    }
}
