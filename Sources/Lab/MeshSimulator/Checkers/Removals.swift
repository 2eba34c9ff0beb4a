import MeshCrypto
import MeshEngine
import MeshWire

/// Checks that a removal holds on every node that has learned of it, also after a restart.
///
/// Only an invitation from a member that knows of it ends it.
struct Removals {
    static let invariant: String = "a removed key stays out"

    /// The keys that each node has reported as removed, with their serials then.
    private var known: [Int: [(key: NodeID, serial: UInt32)]] = [:]
    /// The serial of each key's latest removal that one of its inviters knew of.
    private var invited: [NodeID: UInt32] = [:]

    mutating func note(_ removed: NodeID, at node: Int, roster: Roster?) {
        known[node, default: []].append((removed, roster?.removedSerial(of: removed) ?? 1))
    }

    mutating func noteInvitation(of guest: NodeID, roster: Roster?) {
        invited[guest] = max(invited[guest] ?? 0, roster?.removedSerial(of: guest) ?? 0)
    }

    mutating func forget(at node: Int) { known[node] = nil }

    func check(connection peer: NodeID, at life: Life) throws(Violation) {
        guard removed(at: life.node).contains(peer) else { return }
        throw Violation(Self.invariant, "\(life) is connected to \(peer), which it saw removed")
    }

    /// Checks that the members of one view agree on the roster and have replaced the secret.
    func finish(_ rosters: [(life: Life, roster: Roster)]) throws(Violation) {
        let removed: [NodeID] = rosters.flatMap { self.removed(at: $0.life.node) }
        for (life, roster) in rosters where !removed.isEmpty {
            guard roster.members.isDisjoint(with: removed), roster.secret.counter > 1 else {
                throw Violation(Self.invariant, "\(life) has missed a removal")
            }
        }
    }

    private func removed(at node: Int) -> [NodeID] {
        known[node, default: []].filter { $0.serial > invited[$0.key] ?? 0 }.map(\.key)
    }
}
