import MeshConsensus
import MeshWire

/// Checks who votes in a room with servers, against the roles with which the run has started its nodes.
struct ServerVotes {
    static let invariant: String = "only servers vote, and each keeps its vote while it is away"

    private var servers: Set<ProcessID> = []
    /// The processes that are leaving for good, which a new view may already list in another role.
    private var resigning: Set<ProcessID> = []
    /// The newest committed primary view that had servers, and their votes.
    private var newest: (epoch: Epoch, votes: [UInt64])?
    /// Whether a server may have lost its vote for a reason: a new role or disk, a departure or a removal.
    private var mayShrink: Bool = false

    mutating func noteServer(_ process: ProcessID) { servers.insert(process) }

    mutating func noteResignation(of process: ProcessID) { resigning.insert(process) }

    mutating func allowShrinking() { mayShrink = true }

    /// Checks a view that is known to have committed.
    mutating func check(_ view: View) throws(Violation) {
        guard view.primary, !view.forced, view.epoch > newest?.epoch ?? .zero else { return }
        let present: [ProcessID] = view.members.map(\.process).filter {
            servers.contains($0) && (view.isVoter($0) || !resigning.contains($0))
        }
        let votes: [UInt64] = view.voters + view.absentVoters
        if view.hasServers, view.voters != present.map(\.voter) {
            throw Violation(Self.invariant, "the voters of \(view.epoch) are not its servers")
        }
        // A clone that joins in a server's absence is that node with another disk.
        let isReplaced: Bool? = newest?.votes.contains { vote in
            view.members.contains { $0.process.nodeID.owns(vote) && $0.process.voter != vote }
        }
        if isReplaced == true { allowShrinking() }
        if let newest, !mayShrink, !view.hasServers || !newest.votes.allSatisfy(votes.contains) {
            throw Violation(Self.invariant, "\(view.epoch) drops a server of \(newest.epoch)")
        }
        if view.hasServers { newest = (view.epoch, votes) }
    }

    /// Returns why the primary view of a healed room is not final yet.
    func obstacle(in view: View, formerMembers: Set<NodeID>) -> String? {
        guard view.members.map(\.process).contains(where: servers.contains) else { return nil }
        guard view.hasServers, view.leader.map(servers.contains) == true else {
            return "the servers of \(view.epoch) neither vote alone nor lead"
        }
        // order: only tested for a match
        let isAwaited: Bool = formerMembers.contains { view.absentVoters.contains(where: $0.owns) }
        return isAwaited ? "\(view.epoch) keeps the vote of a former member" : nil
    }
}
