package import Huddle
import HuddleTesting
import MeshWire

/// Runs several daemons and their clients in virtual time, under faults that are drawn from a seed.
///
/// The daemons have no sockets, and their files are in a temporary folder. For a minute, links lose
/// packets, and members are partitioned, paused, killed or stopped for up to 42 s. They leave or are
/// removed and join again, lose power together, or never return; if that costs the room its primary
/// side, a person adopts one. In one seed in four, a member is up to 2.4 s away. Three rooms in ten have the
/// `available` policy, unless a policy is given. Two rooms in five have servers, whose roles change at
/// restarts. The ledger checks these rules:
///
/// - Order: the messages, chat lines, writes and fault rules of one connection take effect in their
///   order, and at most once.
/// - Outcomes: each request gets one response. Each member that was present for a line or a file is
///   named once. A processed message has been read, a complete file has its bytes, and a publisher
///   learns of each message that a subscriber has missed.
/// - Subscriptions: once `subscribe` has returned, no publisher takes that member for one without a
///   subscriber. A drained subscription has what was published before.
/// - Gaps: a subscriber that misses a message gets `gap`, and a watcher ends with its node's
///   values.
/// - No shared fate: after the last fault, every member finds all others in the room's session
///   within five minutes. A silent member delays a stream between two others by less than 10 s, or
///   25 s beside a distant member, and one-shot sessions never fill the room.
/// - Locks: no holder begins within a second of the end of another's lease, unless that one has
///   released the lock. Tokens grow, and without a fault nobody loses a lock or a place in the
///   queue.
/// - Batches: writes that share a log entry keep their own conditions and revisions. The
///   acknowledged ones outlast a power cut in the middle of their batch.
/// - Presence: the ephemeral values of a node that is down go within 15 s, and in the end all nodes
///   have exactly those of the connected programs.
package struct DaemonRun: Sendable {
    package struct Report: Sendable {
        package let seed: UInt64
        package let nodes: Int
        package let simulated: Duration
        /// A hash of all datagrams and their times.
        package let trace: UInt64
        package let checks: Int
        package let violation: (rule: String, detail: String)?
    }

    package static let nodeCounts: ClosedRange<Int> = 2...4

    /// Longer than the 30 s after which a message to an absent member fails.
    private static let recovery: Duration = .seconds(45)

    private let seed: UInt64
    private let nodes: Int?
    private let duration: Duration
    private let policy: PartitionPolicy?

    /// `duration` is the time in which clients act and faults begin.
    package init(
        seed: UInt64,
        nodes: Int? = nil,
        duration: Duration? = nil,
        policy: PartitionPolicy? = nil
    ) {
        self.policy = policy
        (self.seed, self.nodes, self.duration) = (seed, nodes, duration ?? .seconds(60))
    }

    /// Passes each request, response and fault to `trace`; it throws only if a folder cannot be used.
    package func run(trace: (@Sendable (String) -> Void)? = nil) async throws -> Report {
        try await Cluster.with(seed: seed, nodes: nodes, trace: trace) { cluster in
            try await play(cluster)
            return cluster.report
        }
    }

    private func play(_ cluster: Cluster) async throws {
        let (machines, ledger): ([Machine], Ledger) = (cluster.machines, cluster.ledger)
        cluster.faults.impairLinks(delay: 0.001...0.03, losses: [0, 0, 0.02, 0.1])
        cluster.faults.changesRoles = ledger.happens(0.4)
        for machine in machines where cluster.faults.changesRoles {
            machine.isServer = ledger.happens(0.5)
        }
        let drawn: PartitionPolicy? = ledger.happens(0.3) ? .available : nil
        try await cluster.formRoom(policy: policy ?? drawn)
        let hasDistantMember: Bool = ledger.happens(0.25)
        if hasDistantMember, let last = machines.last { cluster.faults.makeDistant(last) }
        cluster.workloads = [
            MessageWorkload(machines, hasDistantMember: hasDistantMember, ledger: ledger),
            SubscriptionWorkload(machines, ledger: ledger), ChatWorkload(machines, ledger: ledger),
            FileWorkload(machines, ledger: ledger), ValueWorkload(ledger: ledger),
            LockWorkload(machines, ledger: ledger), PresenceWorkload(machines, ledger: ledger),
            BatchWorkload(cluster, writesAreFinal: (policy ?? drawn) != .available),
        ]
        try await cluster.run(for: duration, isActive: true)
        let hasRecovered: Bool = try await cluster.run(for: .seconds(300)) {
            guard cluster.faults.isIdle else { return false }
            let left: [Machine] = machines.filter { $0.standing != .lost }
            for machine in left where await !machine.isReunited(with: left) { return false }
            return true
        }
        ledger.require(hasRecovered, .noSharedFate, "a member has not returned to the room")
        try await cluster.finish(after: Self.recovery)
    }
}
