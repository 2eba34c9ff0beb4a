import Huddle
import HuddleConsole

/// Draws the faults of a run, and the JSON lines of each node's programs, on one time axis.
struct HistoryPlot {
    private static let rowHeight: Double = 20
    private static let faultLimit: Int = 32

    let run: Run
    let experiment: Experiment

    var html: String {
        guard !run.lines.isEmpty else { return "" }
        let faults: [RoomHistory.Interval] = run.history.faults.sorted { $0.key < $1.key }.map(
            \.value
        )
        let named: ArraySlice<RoomHistory.Interval> = faults.prefix(Self.faultLimit)
        let end: Double = max(experiment.duration, run.lines.last?.time ?? 0)
        let x: Plot.Axis = Plot.Axis(linearTo: end, isExact: true, from: Plot.left, to: Plot.right)
        let bottom: Double = top(of: named.count + experiment.nodeCount)
        var body: String = Plot.frame(x, label: "Time (s)", bottom: bottom, faults: [])
        for (row, fault) in named.enumerated() {
            let (left, right): (Double, Double) = (x.position(fault.start), x.position(fault.end))
            let isLate: Bool = left > Plot.right - 6.5 * Double(fault.label.count)
            body += Plot.rectangle(
                "fault",
                left,
                top(of: row),
                max(right - left, 1),
                bottom - top(of: row),
                title: fault.label
            )
            body += Plot.text(
                fault.label,
                isLate ? right - 3 : left + 3,
                top(of: row) + 12,
                anchor: isLate ? "end" : "start"
            )
        }
        var categories: [String] = []
        for (node, name) in experiment.nodes.all.enumerated() {
            let y: Double = top(of: named.count + node) + 3
            body += Plot.text(String(name.prefix(9)), Plot.left - 6, y + 11, anchor: "end")
            // Lines of one category share a mark if they fall on the same two units of the axis.
            var drawn: Set<[Int]> = []
            for line in run.lines where line.node == node {
                let color: Int = Self.color(of: line.text, among: &categories)
                guard drawn.insert([Int(x.position(line.time) / 2), color]).inserted else {
                    continue
                }
                let title: String = "\(decimals(line.time, 3)) s: \(line.text.prefix(120))"
                body += Plot.rectangle(
                    "bar c\(color)",
                    x.position(line.time) - 1,
                    y,
                    2,
                    14,
                    title: title
                )
            }
        }
        return Plot.figure(
            "Faults, and each node's history (point at a mark to read its line)",
            body,
            height: bottom + 42,
            legend: categories
        )
    }

    private func top(of row: Int) -> Double { 26 + Self.rowHeight * Double(row) }

    /// Tells lines apart by the first of the usual keys that they have, or else by their keys.
    private static func color(of text: String, among categories: inout [String]) -> Int {
        let json: JSON = (try? JSON(parsing: Array(text.utf8))) ?? .null
        let name: String? = ["type", "event", "op", "metric"].lazy.compactMap { json[$0]?.text }
            .first
        let category: String = String(
            (name ?? json.members?.map(\.key).joined(separator: ", ") ?? "list").prefix(40)
        )
        if let index = categories.firstIndex(of: category) { return index }
        if categories.count < Plot.colorCount {
            categories.append(categories.count == Plot.colorCount - 1 ? "other" : category)
        }
        return categories.count - 1
    }
}
