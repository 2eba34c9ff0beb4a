import Huddle
import MeshNet
import MeshWire

/// Counts the uses of the sessions that this node has joined only to publish or to subscribe.
///
/// It stays in an unused one while the room has few sessions, so that the next command need not join again.
actor SessionLeases: LoopActor {
    private struct Lease {
        let session: Session
        var uses: Int
        var leaving: Task<Void, Never>?
    }

    /// With more sessions than this in the room, the unused ones are left; each makes every write a little slower.
    private static let crowdedCount: Int = 8

    nonisolated let loop: EventLoop
    private let node: Node
    private var leases: [SessionID: Lease] = [:]

    init(node: Node) { (self.node, loop) = (node, node.loop) }

    /// Records a session that was joined for messages, and begins its first use.
    func add(_ session: Session) {
        leases = leases.filter {
            $0.value.session.isJoined || $0.value.uses > 0 || $0.value.leaving != nil
        }
        leases[session.id] = Lease(session: session, uses: (leases[session.id]?.uses ?? 0) + 1)
    }

    /// Makes the node stay in a session, because a client has asked for more than messages.
    func keep(_ session: SessionID) { leases[session] = nil }

    /// Begins a use; returns `false` instead if the node is not in the session, or is leaving it.
    func retain(_ session: Session) -> Bool {
        guard session.isJoined, leases[session.id]?.leaving == nil else { return false }
        leases[session.id]?.uses += 1
        return true
    }

    func release(_ session: Session) {
        guard let uses = leases[session.id]?.uses, uses > 0 else { return }
        leases[session.id]?.uses = uses - 1
    }

    /// Starts to leave the unused sessions if the room is crowded; one with values is never left.
    func relieve() async {
        guard !leases.isEmpty, await node.room?.sessions.count ?? 0 > Self.crowdedCount else {
            return
        }
        for id in leases.keys.sorted() {
            guard let session = leases[id]?.session, await session.values.isEmpty,
                let lease = leases[id], lease.uses == 0, lease.leaving == nil
            else { continue }
            leases[id]?.leaving = Task {
                try? await session.leave()
                leases[id]?.leaving = nil
                if !session.isJoined, leases[id]?.uses == 0 { leases[id] = nil }
            }
        }
    }

    /// Returns when no session is being left.
    func settle() async {
        for id in leases.keys.sorted() { await leases[id]?.leaving?.value }
    }

    func forgetRoom() { leases = [:] }
}
