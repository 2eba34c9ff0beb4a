import MeshWire

/// A connected node.
struct Link: Sendable {
    var process: ProcessID
    /// When consensus was last told that a packet came, and how many bytes had come by then.
    var heard: Instant
    var heardBytes: UInt64 = 0
    /// Whether its beacons arrive.
    var isDiscovered: Bool = false
    /// How its beacons name it, once one has arrived.
    var reference: UInt64?
    var lane: ConsensusLane = ConsensusLane()
}

// The links are sorted by key.
extension [Link] {
    var nodes: [NodeID] { map(\.process.nodeID) }

    subscript(node: NodeID) -> Link? { index(of: node).map { self[$0] } }

    @inline(__always)
    func index(of node: NodeID) -> Int? {
        let index: Int = partitionPoint { !($0.process.nodeID < node) }
        return index < count && self[index].process.nodeID == node ? index : nil
    }
}
