/// The `matrix` of an experiment: each combination of its values is one cell.
///
/// A key that the file mentions as `${key}` is a variable. Any other is a condition for the links.
struct Matrix: Sendable {
    typealias Assignment = (key: String, value: JSON5)

    static let runLimit: Int = 100
    /// The parts of a file in which variables are replaced.
    private static let sections: [String] = [
        "links", "bottlenecks", "workload", "timeline", "expect", "check", "leader",
    ]

    private static var variable: Regex<(Substring, Substring)> { /\$\{(\w+)\}/ }

    private(set) var cells: [[Assignment]] = [[]]
    private var variables: Set<String> = []

    var hasVariables: Bool { !variables.isEmpty }

    init(of root: JSON5, repeats: Int) throws(FileError) {
        if let matrix = root["matrix"] { try read(matrix, of: root, repeats: repeats) }
        for section in Self.sections.compactMap({ root[$0] }) {
            try refuseUndefinedVariables(in: section)
        }
    }

    private mutating func read(_ matrix: JSON5, of root: JSON5, repeats: Int) throws(FileError) {
        var mentioned: Set<String> = []
        _ = Self.replacingVariables(in: root) {
            mentioned.insert($0)
            return nil
        }
        let keys: [String] = LinkSettings.keys + mentioned.sorted()
        if case .object(let members) = matrix.content {
            for (key, _) in members {
                let name: String = try key.text().lowercased()
                guard !keys.contains(name), key.hint(for: name, among: keys) == nil else {
                    continue
                }
                throw key.error(
                    "unknown key '\(name.prefix(100))'; it is no link condition, and the file does not use it as ${\(name.prefix(100))}"
                )
            }
        }
        for (key, list) in try Fields(matrix, keys: keys).members {
            let values: [JSON5] = try list.list(limit: Self.runLimit)
            guard (1...Self.runLimit).contains(cells.count * values.count * repeats) else {
                throw list.error(
                    "the matrix and 'repeat' must give from 1 to \(Self.runLimit) runs"
                )
            }
            for value in values { _ = try value.text() }
            cells = cells.flatMap { prefix in values.map { prefix + [(key, $0)] } }
            if mentioned.contains(key) { variables.insert(key) }
        }
    }

    /// A name in capitals is left to the environment, and a script has its own variables unless the matrix has some.
    private func refuseUndefinedVariables(in item: JSON5) throws(FileError) {
        switch item.content {
        case .string(let text) where text.contains("${"):
            for name in text.matches(of: Self.variable).map(\.1)
            where name.contains(where: \.isLowercase) && !variables.contains(name.lowercased()) {
                let hint: String =
                    item.hint(for: name.lowercased(), among: variables.sorted())
                    ?? "add it to 'matrix', or write $\(name.prefix(100)) for a variable of the shell"
                throw item.error("the matrix has no variable '\(name.prefix(100))'; \(hint)")
            }
        case .string, .word: break
        case .array(let items):
            let isScript: Bool = items.contains { (try? $0.text())?.contains(/^-\w*[ce]$/) == true }
            for item in items where hasVariables || !isScript {
                try refuseUndefinedVariables(in: item)
            }
        case .object(let members):
            for (_, value) in members { try refuseUndefinedVariables(in: value) }
        }
    }

    func conditions(of cell: [Assignment]) -> [Assignment] {
        cell.filter { !variables.contains($0.key) }
    }

    /// Returns the file with the first cell's values in place of its variables.
    func expand(_ root: JSON5) -> JSON5 {
        Self.replacingVariables(in: root) { name in
            try? cells[0].first { $0.key == name }?.value.text()
        }
    }

    private static func replacingVariables(in root: JSON5, by value: (String) -> String?) -> JSON5 {
        guard case .object(let members) = root.content else { return root }
        let replaced: [(key: JSON5, value: JSON5)] = members.map { key, section in
            let isOpen: Bool = sections.contains((try? key.text().lowercased()) ?? "")
            return (key, isOpen ? replacing(in: section, by: value) : section)
        }
        return JSON5(content: .object(replaced), line: root.line, column: root.column)
    }

    private static func replacing(in item: JSON5, by value: (String) -> String?) -> JSON5 {
        let content: JSON5.Content =
            switch item.content {
            case .string(let text) where text.contains("${"):
                .string(text.replacing(variable) { value($0.1.lowercased()) ?? String($0.0) })
            case .string, .word: item.content
            case .array(let items): .array(items.map { replacing(in: $0, by: value) })
            case .object(let members): .object(members.map { ($0, replacing(in: $1, by: value)) })
            }
        return JSON5(content: content, line: item.line, column: item.column)
    }
}
