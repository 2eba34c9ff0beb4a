package import Huddle
import HuddleClient
import HuddleTesting
import MeshWire

/// Runs four small applications on daemons with disks and no other option, under faults from a seed.
///
/// They are a booking, a counter with a condition, a counter under a lock, and a job queue. In two seeds
/// of five the machines first take turns, and then ``AimedFaults`` hit them. ``ValueHistory`` checks
/// that each answer was final. Afterwards the room must be primary, take writes, and list no conflict.
/// In every third seed, another program writes mergeable ``Notes`` beside them.
package struct AppsRun: Sendable {
    package static let nodeCounts: ClosedRange<Int> = 2...5

    /// Faults go on until this many writes were acknowledged among them.
    private static let minimumWrites: Int = 30

    private let seed: UInt64
    private let nodes: Int
    private let duration: Duration
    private let policy: PartitionPolicy?

    /// `duration` is the least time in which faults begin; without a `policy`, the room has the default.
    package init(
        seed: UInt64,
        nodes: Int? = nil,
        duration: Duration? = nil,
        policy: PartitionPolicy? = nil
    ) {
        self.seed = seed
        self.nodes = nodes ?? Self.nodeCounts.lowerBound + Int(seed % UInt64(Self.nodeCounts.count))
        self.duration = duration ?? .seconds(30)
        self.policy = policy
    }

    /// Passes each request, response and fault to `trace`; it throws only if a folder cannot be used.
    package func run(trace: (@Sendable (String) -> Void)? = nil) async throws -> DaemonRun.Report {
        try await Cluster.with(seed: seed, nodes: nodes, trace: trace) { cluster in
            try await play(cluster)
            return cluster.report
        }
    }

    private func play(_ cluster: Cluster) async throws {
        let ledger: Ledger = cluster.ledger
        let delay: Duration = cluster.faults.impairLinks(delay: 0.001...0.02, losses: [0, 0, 0.03])
        try await cluster.formRoom(policy: policy)
        let values: ValueCommands = ValueCommands(ledger: ledger)
        let lockedCounter: LockedCounter = LockedCounter(values, ledger: ledger)
        let applications: [any Application] = [
            Booking(values, ledger: ledger), ConditionalCounter(values, ledger: ledger),
            lockedCounter, JobQueue(values, ledger: ledger),
        ]
        cluster.workloads = [values] + applications.map { $0 as any Workload }
        if seed % 3 == 0 { cluster.workloads.append(Notes(cluster.machines, ledger: ledger)) }
        try await work(in: cluster, for: ledger.seconds(0...2))
        if ledger.happens(0.4) { try await takeTurns(in: cluster) }
        try await inject(
            AimedFaults(in: cluster, values: values, lockedCounter: lockedCounter, delay: delay),
            into: cluster,
            values: values
        )
        try await checkRecovery(of: applications, in: cluster, values: values)
        try await audit(cluster, values: values)
    }

    @discardableResult
    private func work(
        in cluster: Cluster,
        for limit: Duration,
        until isDone: () async -> Bool = { false }
    ) async throws -> Bool {
        try await cluster.run(for: limit, isActive: true, addsFaults: false, until: isDone)
    }

    /// Switches all machines off, then on one at a time, and in the end all on again.
    private func takeTurns(in cluster: Cluster) async throws {
        let ledger: Ledger = cluster.ledger
        func switchOff(_ machine: Machine) async {
            await machine.stop(ledger.pick([.shutdown, .shutdown, .kill, .powerCut]) ?? .kill)
            await machine.waitForShutdown()
        }
        for machine in cluster.machines.shuffled(using: &ledger.random) {
            await switchOff(machine)
            try await work(in: cluster, for: ledger.seconds(0...2))
        }
        for machine in cluster.machines.shuffled(using: &ledger.random).prefix(3) {
            try await machine.start()
            try await work(in: cluster, for: ledger.seconds(3...7))
            await switchOff(machine)
        }
        for machine in cluster.machines.shuffled(using: &ledger.random) {
            try await machine.start()
            try await work(in: cluster, for: ledger.seconds(0...2))
        }
    }

    private func inject(
        _ faults: AimedFaults,
        into cluster: Cluster,
        values: ValueCommands
    ) async throws {
        let ledger: Ledger = cluster.ledger
        let end: Duration = ledger.now + duration
        let goal: Int = values.history.acknowledgedCount() + Self.minimumWrites
        while ledger.violation == nil {
            let isShort: Bool = values.history.acknowledgedCount() < goal
            let addsFaults: Bool = ledger.now < end || isShort
            guard addsFaults || !faults.isIdle else { return }
            ledger.require(
                !isShort || ledger.now < end + .seconds(300),
                .progress,
                "fewer than \(Self.minimumWrites) writes were acknowledged between the faults"
            )
            try await faults.repair()
            try await cluster.step(isActive: true, addsFaults: false)
            if addsFaults { try await faults.strike() }
            try await cluster.simulation.clock.sleep(for: Cluster.tick)
        }
    }

    private func checkRecovery(
        of applications: [any Application],
        in cluster: Cluster,
        values: ValueCommands
    ) async throws {
        let machines: [Machine] = cluster.machines
        let isPrimary: Bool = try await work(in: cluster, for: .seconds(30)) {
            for machine in machines {
                guard await machine.isReunited(with: machines),
                    await machine.node?.room?.view?.isPrimary == true
                else { return false }
            }
            return true
        }
        cluster.ledger.require(isPrimary, .progress, "the healed room is not whole and primary")
        let counts: [Int] = applications.map { values.history.acknowledgedCount(prefix: $0.prefix) }
        var stuck: [String] = []
        try await work(in: cluster, for: .seconds(60)) {
            stuck = zip(applications, counts)
                .filter { values.history.acknowledgedCount(prefix: $0.prefix) == $1 }
                .map(\.0.prefix)
            return stuck.isEmpty
        }
        cluster.ledger.require(stuck.isEmpty, .progress, "the healed room writes none of \(stuck)")
    }

    /// Lets each machine write once more, and read all values and conflicts.
    private func audit(_ cluster: Cluster, values: ValueCommands) async throws {
        let ledger: Ledger = cluster.ledger
        let isSettled: () -> Bool = { cluster.workloads.allSatisfy(\.isSettled) }
        try await cluster.run(for: .seconds(60), until: isSettled)
        for machine in cluster.machines where ledger.violation == nil {
            values.write("last/\(machine.name)", after: 0, on: machine) {
                ledger.require($0 != nil, .progress, "\(machine.name) cannot write in the end")
            }
            values.list("", on: machine) {
                ledger.require($0 != nil, .progress, "\(machine.name) cannot read in the end")
            }
            machine.connect("audit")?.ask("values.conflicts") { answer in
                ledger.require(
                    (try? answer.get())?["conflicts"] == [],
                    .finality,
                    "\(machine.name) lists conflicts: \(answer)"
                )
            }
        }
        try await cluster.finish(after: .zero)
    }
}
