import MeshWire

/// The peers in the order of their identities, with constant-time access to the one that is busy.
final class PeerList {
    private(set) var all: [Peer] = []
    private let context: EndpointContext
    /// The peer that was scheduled last; while no other is due, none of the others is visited.
    private var recent: Peer?

    init(_ context: EndpointContext) { self.context = context }

    // A peer and its keys refer to each other.
    deinit {
        for keys in all.flatMap(\.allKeys) { keys.owner = nil }
    }

    func peer(_ node: NodeID) -> Peer? {
        if let recent, recent.nodeID == node { return recent }
        let index: Int = position(of: node)
        return index < all.count && all[index].nodeID == node ? all[index] : nil
    }

    func insert(_ peer: Peer) {
        assert(self.peer(peer.nodeID) == nil)
        all.insert(peer, at: position(of: peer.nodeID))
    }

    /// Returns whether the peer was in the list.
    func remove(_ peer: Peer) -> Bool {
        guard self.peer(peer.nodeID) === peer else { return false }
        all.remove(at: position(of: peer.nodeID))
        if recent === peer { recent = nil }
        context.othersDue = .distantPast
        return true
    }

    /// Visits the peers that have work, in order.
    @inline(__always)
    func forEachDue(at now: Instant, _ body: (Peer) -> Void) {
        var start: Int = 0
        if context.othersDue > now, let recent {
            if recent.due <= now { body(recent) }
            guard context.othersDue <= now else { return }
            start = all.partitionPoint { recent.nodeID < $0.nodeID }
        }
        let list: [Peer] = all
        // A span does not retain the peers that it skips.
        let peers: Span<Peer> = list.span
        for index in start..<peers.count where peers[index].due <= now { body(peers[index]) }
    }

    /// Schedules the peers that had work, and returns when the first of all is due.
    func schedule(now: Instant) -> Instant? {
        if context.othersDue > now, let recent {
            if recent.due <= now { recent.schedule(now: now) }
            return min(recent.due, context.othersDue)
        }
        forEachDue(at: now) { peer in
            peer.schedule(now: now)
            recent?.isRecent = false
            (recent, peer.isRecent) = (peer, true)
        }
        let list: [Peer] = all
        let peers: Span<Peer> = list.span
        var first: Instant = .never
        for index in peers.indices where !peers[index].isRecent {
            first = min(first, peers[index].due)
        }
        context.othersDue = first
        return all.isEmpty ? nil : min(first, recent?.due ?? first)
    }

    private func position(of node: NodeID) -> Int { all.partitionPoint { !($0.nodeID < node) } }
}
