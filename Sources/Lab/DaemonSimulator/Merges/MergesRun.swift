package import Huddle
import HuddleTesting
import MeshFaults
import MeshWire

/// Runs daemons that write megabytes of mergeable data on links of 1 to 10 Mbit/s, and splits them again and again.
///
/// Each heal is followed by a fault that is aimed at the download or the merge that it starts. In the end, every
/// acknowledged value and command must be in the state, have been replaced by a writer who had seen it, or be
/// listed as a conflict. A key with one writer must not be listed.
package struct MergesRun: Sendable {
    package static let nodeCounts: ClosedRange<Int> = 2...4

    private let seed: UInt64
    private let nodes: Int
    private let duration: Duration
    private let policy: PartitionPolicy?

    /// `duration` is the time in which partitions begin; without a `policy`, the seed chooses one.
    package init(
        seed: UInt64,
        nodes: Int? = nil,
        duration: Duration? = nil,
        policy: PartitionPolicy? = nil
    ) {
        self.seed = seed
        self.nodes = nodes ?? Self.nodeCounts.lowerBound + Int(seed % UInt64(Self.nodeCounts.count))
        self.duration = duration ?? .seconds(40)
        self.policy = policy ?? (seed.isMultiple(of: 2) ? .available : nil)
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
        try await cluster.formRoom(policy: policy)
        slowDown(cluster)
        let edits: OfflineEdits = OfflineEdits(ledger: ledger)
        let imports: OfflineImports = OfflineImports(ledger: ledger)
        let diary: OfflineDiary = OfflineDiary(ledger: ledger)
        cluster.workloads = [edits, imports, diary]
        let faults: MergeFaults = MergeFaults(in: cluster, imports: imports)
        // A third of the rooms stay small, and merge without a draft.
        let isLarge: Bool = !ledger.happens(0.33)
        let end: Duration = ledger.now + duration
        while ledger.violation == nil, ledger.now < end {
            try await faults.runRound(isLarge: isLarge)
        }
        try await faults.repair()
        let isWhole: Bool = try await cluster.run(for: .seconds(600)) {
            guard cluster.workloads.allSatisfy(\.isSettled) else { return false }
            var digests: Set<Digest?> = []
            for machine in cluster.machines {
                guard await machine.isReunited(with: cluster.machines) else { return false }
                digests.insert(await machine.node?.read(\.stay.summary.digest))
            }
            return digests.count == 1
        }
        ledger.require(isWhole, .progress, "the healed room is not whole")
        guard ledger.violation == nil, let room = await cluster.machines[0].node?.room else {
            return
        }
        let outcome: MergeOutcomes = await MergeOutcomes(of: room)
        edits.check(outcome)
        imports.check(outcome)
        await diary.check(in: room, outcome)
    }

    private func slowDown(_ cluster: Cluster) {
        let ledger: Ledger = cluster.ledger
        var conditions: LinkConditions = LinkConditions()
        conditions.delay = ledger.seconds(0.001...0.02)
        if ledger.happens(0.25) { conditions.loss = .independent(0.01) }
        for first in cluster.machines {
            for second in cluster.machines where first.index < second.index {
                conditions.rateBitsPerSecond = Int64(ledger.number(in: 1...10)) * 1_000_000
                cluster.simulation.network.set(conditions, between: first.index, and: second.index)
                ledger.note("link of \(first.name) and \(second.name): \(conditions)")
            }
        }
    }
}

/// What a room has in the end.
struct MergeOutcomes {
    let conflicts: [Conflict]
    private let values: [String: String]
    /// The losing values by key; a deletion is `nil`.
    private let lost: [String: [String?]]

    init(of room: Room) async {
        conflicts = await room.conflicts
        values = Dictionary(uniqueKeysWithValues: await room.shared.values.all)
            .compactMapValues(\.text)
        lost = Dictionary(
            conflicts.filter { $0.subject == .value }.map { conflict in
                let texts: [String?] = conflict.lost.map {
                    guard case .bytes(let bytes)? = $0.content else { return nil }
                    return String(decoding: bytes, as: UTF8.self)
                }
                return (conflict.key, texts)
            },
            uniquingKeysWith: +
        )
    }

    subscript(key: String) -> String? { values[key] }

    func isListed(_ key: String) -> Bool { lost[key] != nil }

    /// Returns whether a value is in the state or in the list of conflicts.
    func has(_ value: String, under key: String) -> Bool {
        values[key] == value || lost[key]?.contains(value) == true
    }
}
