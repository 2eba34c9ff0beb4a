/// Says in words whom a fault has hit.
struct FaultText {
    /// Directions from all of one group to all of another.
    private struct Bundle {
        let senders: [Int]
        let receivers: [Int]
        let isMutual: Bool
    }

    let text: String
    /// The nodes that it stops, or the smaller side of what it separates.
    let nodes: Set<Int>

    init(_ fault: Fault, node: Int, names: [String]) {
        guard fault.kind == .partition || fault.kind == .link else {
            text = "\(fault.kind.rawValue) \(names[node])"
            nodes = [node]
            return
        }
        let bundles: [Bundle] = Self.bundles(
            of: fault.change?.pairs ?? Set(fault.blocked(around: node, nodeCount: names.count))
        )
        let parts: [String] = bundles.map { bundle in
            let from: String = bundle.senders.map { names[$0] }.joined(separator: ", ")
            let to: String = bundle.receivers.map { names[$0] }.joined(separator: ", ")
            if fault.kind == .link {
                return bundle.isMutual ? "between \(from) and \(to)" : "from \(from) to \(to)"
            }
            return bundle.isMutual ? "\(from) cut off from \(to)" : "\(from) cannot send to \(to)"
        }
        let conditions: [String] = (fault.change?.members ?? []).map {
            "\($0.key) \((try? $0.value.text()) ?? "") "
        }
        text = conditions.joined() + parts.joined(separator: "; ")
        nodes = Set(
            bundles.flatMap { $0.senders.count <= $0.receivers.count ? $0.senders : $0.receivers }
        )
    }

    private static func bundles(of pairs: Set<NodePair>) -> [Bundle] {
        var rest: Set<NodePair> = pairs
        var bundles: [Bundle] = []
        for isMutual in [true, false] {
            while true {
                let targets: [Int: [Int]] = Dictionary(
                    grouping: rest.filter { rest.contains($0.reversed) == isMutual },
                    by: \.from
                ).mapValues { $0.map(\.to).sorted() }
                // The node with the most targets is on the smaller side, which is named first.
                guard
                    let receivers = targets.max(by: {
                        ($0.value.count, $1.key) < ($1.value.count, $0.key)
                    })?
                    .value
                else { break }
                let senders: [Int] = targets.filter { $0.value == receivers }.keys.sorted()
                rest.subtract(NodePair.all(from: senders, to: receivers, both: isMutual))
                bundles.append(Bundle(senders: senders, receivers: receivers, isMutual: isMutual))
            }
        }
        return bundles
    }
}
