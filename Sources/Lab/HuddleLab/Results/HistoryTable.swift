import HuddleConsole

/// The programs' lines and the faults of a run, as text in order of time.
struct HistoryTable {
    /// The lines of one kind that one node printed between two starts or ends of faults.
    private struct Group: Hashable {
        let period: Int
        let node: Int
        let category: String
    }

    let run: Run
    let names: [String]
    /// About how many lines to show.
    ///
    /// A long history keeps the first and the last of each group.
    let budget: Int

    var html: String {
        guard !run.lines.isEmpty else { return "" }
        let edges: [(time: Double, text: String)] = run.history.orderedFaults.flatMap {
            [($0.start, "begins: \($0.detail.text)"), ($0.end, "ends: \($0.detail.text)")]
        }
        let groups: [[Int]] = Array(
            Dictionary(grouping: run.lines.indices) { index in
                let line: History.Line = run.lines[index]
                let period: Int = edges.count { $0.time <= line.time }
                return Group(period: period, node: line.node, category: line.category)
            }.values
        )
        let kept: Int = run.lines.count <= budget ? budget : max(budget / groups.count / 2, 1)
        let shown: ArraySlice<Int> = Set(groups.flatMap { $0.prefix(kept) + $0.suffix(kept) })
            .sorted()
            .prefix(2 * budget)
        var rows: [(time: Double, html: String)] = edges.map {
            ($0.time, Self.row($0.time, "", $0.text, style: " class=\"edge\""))
        }
        for line in shown.map({ run.lines[$0] }) {
            let text: String = line.text.utf8.count > 300 ? line.text.prefix(300) + " …" : line.text
            rows.append((line.time, Self.row(line.time, names[line.node], text)))
        }
        let caption: String =
            shown.count == run.lines.count
            ? "History"
            : "History: \(shown.count) of \(run.lines.count) lines, the first and last of each kind around each fault"
        return
            "<figure><figcaption>\(caption)</figcaption><div class=\"history\" tabindex=\"0\"><table>"
            + "<tr><th>Time (s)</th><th>Node</th><th>Line</th></tr>\n"
            + rows.sorted { $0.time < $1.time }.map(\.html).joined() + "</table></div></figure>\n"
    }

    private static func row(
        _ time: Double,
        _ node: String,
        _ text: String,
        style: String = ""
    ) -> String {
        "<tr\(style)><td>\(decimals(time, 3))</td><td>\(node.escaped)</td><td>\(text.escaped)</td></tr>\n"
    }
}
