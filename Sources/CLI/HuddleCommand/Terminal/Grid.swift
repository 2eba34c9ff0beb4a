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
        let columns = lines.map(\.count).max() ?? 0
        let widths = (0..<columns).map { column in
            lines.map { column < $0.count ? width(of: $0[column]) : 0 }.filter {
                $0 <= Self.widestColumn
            }.max() ?? 0
        }
        let rendered = lines.enumerated().map { index, cells in
            var line = ""
            for (column, cell) in cells.enumerated() {
                line += cell
                guard column < cells.count - 1 else { break }
                line += String(repeating: " ", count: max(widths[column] - width(of: cell), 0) + 2)
            }
            return hasHeading && index == 0 ? Style.dim(line) : line
        }
        return rendered.joined(separator: "\n")
    }

    /// The columns of a cell, without the escape sequences of ``Style``.
    private func width(of cell: String) -> Int {
        let parts: [Substring] = cell.split(separator: "\u{1b}", omittingEmptySubsequences: false)
        return parts.dropFirst().reduce(String(parts[0]).displayWidth) { sum, part in
            sum + String(part.unicodeScalars.drop { $0 != "m" }.dropFirst()).displayWidth
        }
    }
}
