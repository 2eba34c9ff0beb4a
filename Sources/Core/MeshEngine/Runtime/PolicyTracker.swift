import MeshConsensus
import MeshSession
import MeshWire

/// Follows a room's policy and this side's standing, and so decides whether writes are final by default.
struct PolicyTracker: Sendable {
    /// The policy that somebody has chosen for the room, if anybody has.
    private(set) var chosen: PartitionPolicy?
    /// Since when this process has been in views that are not primary.
    private var cutOffSince: Instant?
    /// Whether that has lasted for the policy's survivor timeout.
    private var hasTimedOut: Bool = false

    init(chosen: PartitionPolicy?) { self.chosen = chosen }

    var policy: PartitionPolicy { chosen ?? .majority }
    var writesAreFinal: Bool { policy.isMajority && !hasTimedOut }
    var isCutOff: Bool { cutOffSince != nil }
    /// Whether writes wait for the primary side by default.
    var awaitsPrimary: Bool { writesAreFinal && isCutOff }

    /// When the survivor timeout ends.
    var deadline: Instant? {
        guard !hasTimedOut, let cutOffSince else { return nil }
        return policy.survivorTimeout.map { cutOffSince + $0 }
    }

    mutating func update(_ consensus: borrowing Consensus<RoomState>, now: Instant) {
        chosen = consensus.machine.policy ?? chosen
        if consensus.isPrimary {
            cutOffSince = nil
        } else if cutOffSince == nil, consensus.isCutOff {
            cutOffSince = now
        }
        hasTimedOut = false
        hasTimedOut = deadline.map { $0 <= now } ?? false
    }

    /// Returns the command that tells a room without a policy of the one that this node has stored.
    func corrections(for room: RoomState) -> [Correction] {
        guard room.policy == nil, let chosen else { return [] }
        return [Correction(.setPolicy(chosen, isChange: false))]
    }
}
