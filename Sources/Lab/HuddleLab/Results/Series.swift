/// The samples of one metric that belong to one flow, and are reported apart from those of the others.
struct Series {
    private struct Key: Hashable {
        let flow: String
        let nodes: [Int]
    }

    /// What tells it from the others, as an expectation would select it; empty if it is the only one.
    let label: String
    let samples: [Sample]

    /// Splits samples by their workload, and with `byNodes` also by their sender and receiver.
    static func split(_ samples: [Sample], byNodes: Bool, names: [String]) -> [Series] {
        let groups: [Key: [Sample]] = Dictionary(grouping: samples) {
            Key(flow: $0.flow ?? "", nodes: byNodes ? [$0.from, $0.to].compactMap(\.self) : [])
        }
        let flows: [String: [Key]] = Dictionary(grouping: groups.keys, by: \.flow)
        let keys: [Key] = groups.keys.sorted {
            $0.flow == $1.flow ? $0.nodes.lexicographicallyPrecedes($1.nodes) : $0.flow < $1.flow
        }
        return keys.map { key in
            let flow: [String] = flows.count > 1 ? [key.flow] : []
            let nodes: [String] = flows[key.flow]?.count == 1 ? [] : key.nodes.map { names[$0] }
            return Series(label: (flow + nodes).joined(separator: ", "), samples: groups[key] ?? [])
        }
    }

    /// Returns `name`, followed by the label in parentheses if there is one.
    func key(_ name: String, gap: String = "") -> String {
        label.isEmpty ? name : "\(name)\(gap)(\(label))"
    }
}
