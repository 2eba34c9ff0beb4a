import MeshMessaging
import MeshWire

/// What a publisher knows of its peers' readers.
///
/// A subscriber does not wait for a publisher outside its view. So a peer's set counts only if the peer has
/// confirmed it since this node's last change of view; until then, that peer gets everything.
struct PeerInterests: Sendable {
    private struct Peer {
        let process: ProcessID
        var set: InterestSet?
        var serial: UInt64 = 0
        /// The last query that it has confirmed.
        var confirmed: UInt64 = 0
        /// The last query that was sent to it.
        var asked: UInt64 = 0
        /// When that query may be repeated.
        var retryAt: Instant = .distantPast
    }

    /// Only the answer to the query with this number makes a set current.
    private var query: UInt64 = 1
    private var peers: [NodeID: Peer] = [:]

    /// Stops relying on any set, because a subscriber may have given up waiting for this node.
    mutating func invalidate() { query += 1 }

    mutating func forget(_ node: NodeID) { peers[node] = nil }

    /// Returns a peer's interests, unless they may be incomplete.
    func current(of process: ProcessID) -> InterestSet? {
        guard let peer = peers[process.nodeID], peer.process == process, peer.confirmed == query
        else { return nil }
        return peer.set
    }

    func isQueryDue(for process: ProcessID, now: Instant) -> Bool {
        guard let peer = peers[process.nodeID] else { return true }
        return peer.confirmed != query && (peer.asked != query || peer.retryAt <= now)
    }

    mutating func makeQuery(for process: ProcessID, now: Instant) -> InterestMessage {
        var peer: Peer = peers[process.nodeID] ?? Peer(process: process)
        assert(peer.process == process, "a new process has a new connection")
        peer.asked = query
        peer.retryAt = now + InterestMessage.retryInterval
        peers[process.nodeID] = peer
        return .query(query, lacksSet: peer.set == nil)
    }

    /// Applies an update, which the caller then acknowledges.
    mutating func receive(_ update: InterestMessage.Update, from node: NodeID) {
        guard var peer = peers.removeValue(forKey: node) else { return }
        defer { peers[node] = peer }
        guard update.serial > peer.serial else { return }
        peer.serial = update.serial
        if update.isReset {
            peer.set = InterestSet()
            peer.confirmed = 0
        }
        for change in update.changes { peer.set?.set(change.interest, isPresent: change.isPresent) }
        if peer.set?.all.count ?? 0 > 2 * InterestSet.limit { peer.set = nil }
        peer.confirmed = peer.set == nil ? 0 : max(peer.confirmed, min(update.confirmed, query))
    }
}
