package import MeshWire
import MeshConsensus

/// A room's feature level, and who keeps it from rising.
package struct LevelStatus: Hashable, Sendable {
    package struct Member: Hashable, Sendable {
        package let node: NodeID
        /// The highest level that it supports; `nil` while it is out of reach.
        package let supported: FeatureLevel?
    }

    package let level: FeatureLevel
    /// Everybody whose support counts, sorted.
    package let members: [Member]

    /// The highest level that all members are known to support.
    var common: FeatureLevel { members.map { $0.supported ?? .base }.min() ?? .base }

    /// The members that must be upgraded or connected; none unless another supports a higher level.
    package var heldBackBy: [Member] {
        let behind: [Member] = members.filter { $0.supported ?? .base <= level }
        return behind.count < members.count ? behind : []
    }
}

/// Remembers the level that a node demands of its peers, and when a leader may raise the room's.
///
/// Nobody's support is stored, because a member may be downgraded whenever it is not running.
struct LevelTracker: Sendable {
    /// The highest level that this node has seen in the room; a node without a disk may have an older state.
    private(set) var required: FeatureLevel
    private let node: NodeID
    private let supported: FeatureLevel
    private var view: Epoch?
    /// The roster digests that peers have sent during that view.
    private var rosters: [NodeID: Digest] = [:]
    /// The level that this node has put into that view's log.
    private var proposed: FeatureLevel = .base
    /// The last roster digest that this node has sent to a leader.
    private var report: (digest: Digest, view: Epoch, repeatAt: Instant)?

    init(of process: ProcessID, supported: FeatureLevel, at level: FeatureLevel) {
        node = process.nodeID
        self.supported = supported
        required = level
    }

    mutating func require(_ level: FeatureLevel) {
        assert(
            level > required && level <= supported,
            "a level only rises, as far as it is supported"
        )
        required = level
    }

    /// Counts every permanent member of the roster, and the temporary ones in the view or in reach.
    func status(in view: View, roster: Roster, links: [Link]) -> LevelStatus {
        let listed: [ProcessID] = view.members.map(\.process)
        // The connection of a node that crashed while leaving outlasts its membership.
        // order: the members are sorted below
        let connected: [NodeID] = links.nodes.filter {
            roster.isOpen || roster.members.contains($0)
        }
        let nodes: Set<NodeID> = Set(roster.permanentMembers + listed.map(\.nodeID) + connected)
        return LevelStatus(
            level: required,
            members: nodes.sorted().map { member in
                guard member != node else {
                    return LevelStatus.Member(node: node, supported: supported)
                }
                let present: Link? = links[member].flatMap {
                    listed.contains($0.process) ? $0 : nil
                }
                return LevelStatus.Member(node: member, supported: present?.supportedLevel)
            }
        )
    }

    /// Returns the level that the leader of `view` may propose, if all members support one above `level`.
    func next(
        after level: FeatureLevel,
        in view: View,
        roster: Roster,
        links: [Link]
    ) -> FeatureLevel? {
        guard isRosterShared(roster.digest, in: view) else { return nil }
        let common: FeatureLevel = status(in: view, roster: roster, links: links).common
        return common > max(level, proposed(in: view.epoch)) ? common : nil
    }

    /// Returns whether the leader needs this node's digest; it is repeated, because its frame may be lost.
    mutating func shouldReport(roster digest: Digest, in epoch: Epoch, now: Instant) -> Bool {
        if let report, report.digest == digest, report.view == epoch, now < report.repeatAt {
            return false
        }
        report = (digest, epoch, now + .milliseconds(250))
        return true
    }

    mutating func note(roster digest: Digest, of peer: NodeID, in epoch: Epoch) {
        enter(epoch)
        rosters[peer] = digest
    }

    /// Whether the other members have shown during this view that they know of no further member.
    private func isRosterShared(_ digest: Digest, in current: View) -> Bool {
        current.members.allSatisfy {
            $0.process == current.leader
                || view == current.epoch && rosters[$0.process.nodeID] == digest
        }
    }

    func proposed(in epoch: Epoch) -> FeatureLevel { view == epoch ? proposed : .base }

    mutating func didPropose(_ level: FeatureLevel, in epoch: Epoch) {
        enter(epoch)
        proposed = level
    }

    private mutating func enter(_ epoch: Epoch) {
        if exchange(&view, with: epoch) != epoch { (rosters, proposed) = ([:], .base) }
    }
}
