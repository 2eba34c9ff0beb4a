/// The names of an experiment's workloads and bottlenecks, by which samples and expectations tell them apart.
struct FlowNames: Sendable {
    private(set) var all: [String] = []
    private let nodes: [String]

    init(besides nodes: [String]) { self.nodes = nodes }

    /// Takes the name that the file gives, or else makes one from `stem`.
    mutating func add(_ given: JSON5?, otherwise stem: String) throws(FileError) -> String {
        var name: String = try given?.text() ?? stem
        if let given {
            guard name.wholeMatch(of: /[A-Za-z][A-Za-z0-9_-]{0,39}/) != nil else {
                throw given.error(
                    "expected a letter, and up to 39 more letters, digits, '-' and '_'"
                )
            }
            guard !isTaken(name) else {
                throw given.error("a node, workload or bottleneck is already named '\(name)'")
            }
        }
        for number in 2... {
            guard isTaken(name) else { break }
            name = "\(stem)-\(number)"
        }
        all.append(name)
        return name
    }

    private func isTaken(_ name: String) -> Bool { all.contains(name) || nodes.contains(name) }
}
