import HuddleConsole
import HuddleText

/// Lines of cells in aligned columns.
struct Grid {
    /// A wider cell shifts the rest of its own line, and does not widen the others.
    private static let widestColumn: Int = 80

    private var lines: [[String]] = []

    /// A grid whose first line is `heading`.
    init(_ heading: [String] = []) {
        if !heading.isEmpty { lines.append(heading.map { $0 }) }
        hasHeading = !heading.isEmpty
    }

    private let hasHeading: Bool

    mutating func add(_ cells: [String]) {
        lines.append(cells)
    }

    /// The lines, two spaces between columns; the heading is dim.
    var text: String {
        let measured: [[Int]] = lines.map { $0.map(width) }
        var widths: [Int] = Array(repeating: 0, count: lines.map(\.count).max() ?? 0)
        for line in measured {
            for (column, width) in line.enumerated() where width <= Self.widestColumn {
                widths[column] = max(widths[column], width)
            }
        }
        let rendered = lines.enumerated().map { index, cells in
            var line = ""
            for (column, cell) in cells.enumerated() {
                line += cell
                guard column < cells.count - 1 else { break }
                line += String(
                    repeating: " ",
                    count: max(widths[column] - measured[index][column], 0) + 2
                )
            }
            return hasHeading && index == 0 ? Style.dim(line) : line
        }
        return rendered.joined(separator: "\n")
    }

    /// The columns of a cell, without the escape sequences of ``Style``.
    private func width(of cell: String) -> Int {
        let parts: [Substring.UTF8View] = cell.utf8.split(
            separator: 0x1b,
            omittingEmptySubsequences: false
        )
        let shown: [Substring.UTF8View] =
            parts.prefix(1)
            + parts.dropFirst().map { $0.drop { $0 != UInt8(ascii: "m") }.dropFirst() }
        return shown.reduce(0) { $0 + String(Substring($1)).displayWidth }
    }
}
