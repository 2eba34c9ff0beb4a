import MeshCrypto
import MeshEngine
import MeshWire

/// Checks that a removal holds on every node that has learned of it, also after a restart.
struct Removals {
    static let invariant: String = "a removed key stays out"

    /// The keys that each node has reported as removed.
    private var known: [Int: [NodeID]] = [:]

    mutating func note(_ removed: NodeID, at node: Int) { known[node, default: []].append(removed) }

    func check(connection peer: NodeID, at life: Life) throws(Violation) {
        guard known[life.node]?.contains(peer) == true else { return }
        throw Violation(Self.invariant, "\(life) is connected to \(peer), which it saw removed")
    }

    /// Checks that the members of one view agree on the roster and have replaced the secret.
    func finish(_ rosters: [(life: Life, roster: Roster)]) throws(Violation) {
        let removed: [NodeID] = rosters.flatMap { known[$0.life.node] ?? [] }
        for (life, roster) in rosters where !removed.isEmpty {
            guard roster.members.isDisjoint(with: removed), roster.secret.counter > 1 else {
                throw Violation(Self.invariant, "\(life) has missed a removal")
            }
        }
    }
}
