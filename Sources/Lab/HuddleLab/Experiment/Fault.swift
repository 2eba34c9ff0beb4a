/// A fault with its interval, in seconds since the start of a run.
struct Fault: Sendable {
    enum Kind: String, CaseIterable {
        case partition, heal, kill, leave, restart, pause, link
        case powerCut = "power-cut"
        case diskFull = "disk-full"
        case syncError = "sync-error"

        var failsDisk: Bool { self == .diskFull || self == .syncError }
        var concernsDisk: Bool { failsDisk || self == .powerCut }
        var stopsNode: Bool { self == .kill || self == .leave || self == .powerCut }
    }

    /// The directions that a partition blocks, relative to one node.
    enum Shape {
        case isolate, bridge, outgoing, incoming

        func cuts(around node: Int, nodeCount: Int) -> [NodePair] {
            let others: [Int] = (0..<nodeCount).filter { $0 != node }
            return switch self {
            case .isolate: NodePair.all(from: [node], to: others, both: true)
            case .bridge: NodePair.between(halvesOf: others)
            case .outgoing: NodePair.all(from: [node], to: others)
            case .incoming: NodePair.all(from: others, to: [node])
            }
        }
    }

    /// The conditions that a `link` fault puts over those of some directions.
    struct LinkChange: Sendable {
        let pairs: Set<NodePair>
        let members: [(key: String, value: JSON5)]
    }

    var id: String?
    let kind: Kind
    let start: Double
    /// `nil` if the fault lasts until the end.
    var end: Double?
    /// The affected node; `nil` selects the leader at that time.
    var node: Int?
    /// The blocked directions of a partition; if there are none, it has its `shape` around `node`.
    var cuts: [NodePair] = []
    var shape: Shape = .isolate
    var change: LinkChange?

    var aimsAtLeader: Bool { node == nil && cuts.isEmpty && kind != .link && kind != .heal }

    /// Returns the directions that the fault blocks, given the node that it selected.
    func blocked(around node: Int, nodeCount: Int) -> [NodePair] {
        cuts.isEmpty && kind != .link && !kind.failsDisk
            ? shape.cuts(around: node, nodeCount: nodeCount) : cuts
    }
}
