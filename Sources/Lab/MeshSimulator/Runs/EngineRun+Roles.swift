import MeshConsensus
import MeshEngine
import MeshSession
import MeshWire

// Checks the votes of servers, and the ranks of members that have restarted.
extension EngineRun {
    private var leader: EngineProcess? {
        world.nodes.lazy.compactMap(\.process).first { $0.role == .leader }
    }

    /// What the healed room still has to do about its servers.
    var roleObstacle: String? {
        guard let leader, leader.isPrimary, let view = leader.view, let roster = leader.roster
        else {
            return nil
        }
        return votes.obstacle(in: view, formerMembers: roster.revoked.union(roster.departed))
    }

    /// Checks the view of a process, once that has committed.
    func checkVotes(of life: Life) throws(Violation) {
        guard let process = world.nodes[life.node].process, process.isPrimary,
            let view = process.view
        else { return }
        if cluster.hasDemoted || !outcasts.isEmpty || !returning.inviters.isEmpty {
            votes.allowShrinking()
        }
        try votes.check(view)
    }

    /// Checks that the founder precedes all members of its ability, however often it has restarted.
    func checkFounderRank() throws(Violation) {
        // A member that was out for good gets a new rank.
        guard outcasts.isEmpty, returning.inviters.isEmpty,
            let members = leader?.view?.members,
            let founder = members.first(where: { $0.process.voter == founderVote }),
            founder.process.isDurable,
            members.first(where: { $0.ability == founder.ability }) != founder
        else { return }
        throw Violation("a durable member keeps its rank", "the founder has lost the first one")
    }
}
