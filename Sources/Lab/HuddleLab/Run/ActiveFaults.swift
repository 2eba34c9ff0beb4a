import MeshFaults

/// The faults of a timeline that have begun and not ended, and what they add up to for each node.
struct ActiveFaults {
    private struct Effect {
        let node: Int
        /// The directions that a partition blocks.
        let cuts: [NodePair]
    }

    private let faults: [Fault]
    private let nodeCount: Int
    /// By the faults' indices in the timeline.
    private var effects: [Int: Effect] = [:]

    init(of timeline: Timeline, nodeCount: Int) {
        faults = timeline.faults
        self.nodeCount = nodeCount
    }

    mutating func begin(_ index: Int, at node: Int) {
        assert(effects[index] == nil, "a fault begins once")
        let fault: Fault = faults[index]
        effects[index] = Effect(
            node: node,
            cuts: fault.kind == .partition ? fault.blocked(around: node, nodeCount: nodeCount) : []
        )
    }

    /// Returns the fault's node, or `nil` if the fault never began.
    mutating func end(_ index: Int) -> Int? { effects.removeValue(forKey: index)?.node }

    func isPaused(_ node: Int) -> Bool {
        effects.contains { $0.value.node == node && faults[$0.key].kind == .pause }
    }

    func diskFaults(of node: Int) -> [DiskFault] {
        effects.filter { $0.value.node == node && faults[$0.key].kind.failsDisk }.keys.map {
            DiskFault(index: $0, isFull: faults[$0].kind == .diskFull)
        }
    }

    func blockages(toward node: Int) -> [Blockage] {
        effects.sorted { $0.key < $1.key }.flatMap { index, effect in
            effect.cuts.filter { $0.to == node }.map { Blockage(fault: index, sender: $0.from) }
        }
    }
}
