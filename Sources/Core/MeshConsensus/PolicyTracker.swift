package import MeshWire

/// Follows a room's policy and this side's standing, and so decides whether writes are final by default.
package struct PolicyTracker: Sendable {
    /// The policy that somebody has chosen for the room, if anybody has.
    package private(set) var chosen: PartitionPolicy?
    /// Since when this process has been in views that are not primary.
    private var cutOffSince: Instant?
    /// Whether that has lasted for the policy's survivor timeout.
    private var hasTimedOut: Bool = false

    package init(chosen: PartitionPolicy?) { self.chosen = chosen }

    package var policy: PartitionPolicy { chosen ?? .majority }
    package var writesAreFinal: Bool { policy.isMajority && !hasTimedOut }
    package var isCutOff: Bool { cutOffSince != nil }
    /// Whether writes wait for the primary side by default.
    package var awaitsPrimary: Bool { writesAreFinal && isCutOff }

    /// When the survivor timeout ends, unless it has.
    package var deadline: Instant? { hasTimedOut ? nil : survivorTime }

    private var survivorTime: Instant? {
        guard let cutOffSince, let timeout = policy.survivorTimeout else { return nil }
        return cutOffSince + timeout
    }

    /// Takes the process's standing, and the policy in the room's state if that has one.
    package mutating func update(
        _ consensus: inout Consensus<some StateMachine>,
        stored: PartitionPolicy?,
        now: Instant
    ) {
        chosen = stored ?? chosen
        if consensus.isPrimary {
            cutOffSince = nil
        } else if cutOffSince == nil, consensus.isCutOff {
            cutOffSince = now
        }
        let hadTimedOut: Bool = exchange(
            &hasTimedOut,
            with: survivorTime.map { $0 <= now } ?? false
        )
        // The caller's next writes are mergeable, and one that still waited would undo them after the merge.
        if hasTimedOut, !hadTimedOut { consensus.refuseFinalCommands(now: now) }
    }
}
