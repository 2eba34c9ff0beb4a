package import Huddle
import HuddleTesting
import MeshWire

/// The machines of an office, by their use.
struct Office {
    let servers: [Machine]
    let laptops: [Machine]
    let containers: [Machine]

    var machines: [Machine] { servers + laptops + containers }

    /// Draws the names of one or three servers, two to four laptops, and one or two containers.
    static func drawNames(_ ledger: Ledger) -> [String] {
        let counts: [(use: String, count: Int)] = [
            ("server", ledger.pick([1, 3]) ?? 1), ("laptop", ledger.number(in: 2...4)),
            ("container", ledger.number(in: 1...2)),
        ]
        let names: [String] = counts.flatMap { use, count in (1...count).map { "\(use)\($0)" } }
        // The first machine creates the room, and is a laptop in some offices.
        return ledger.happens(0.3) ? ["laptop1"] + names.filter { $0 != "laptop1" } : names
    }

    init(_ machines: [Machine]) {
        servers = machines.filter { $0.name.hasPrefix("server") }
        laptops = machines.filter { $0.name.hasPrefix("laptop") }
        containers = machines.filter { $0.name.hasPrefix("container") }
        for server in servers { server.isServer = true }
        for container in containers { container.isTemporary = true }
    }
}

/// Runs a week of an office's daemons in virtual time, as ``OfficeWeek`` plans it from a seed.
///
/// ``OfficeWorkload`` makes the operator's checks. Half of the rooms have the `available` policy, unless
/// a policy is given.
package struct OfficeRun: Sendable {
    private let seed: UInt64
    private let policy: PartitionPolicy?

    package init(seed: UInt64, policy: PartitionPolicy? = nil) {
        self.seed = seed
        self.policy = policy
    }

    /// Passes each request, response and event to `trace`; it throws only if a folder cannot be used.
    package func run(trace: (@Sendable (String) -> Void)? = nil) async throws -> DaemonRun.Report {
        try await Cluster.with(seed: seed, names: Office.drawNames, trace: trace) { cluster in
            let office: Office = Office(cluster.machines)
            try await open(office, in: cluster)
            try await play(OfficeWeek(office, ledger: cluster.ledger), of: office, in: cluster)
            return cluster.report
        }
    }

    private func open(_ office: Office, in cluster: Cluster) async throws {
        let ledger: Ledger = cluster.ledger
        cluster.faults.impairLinks(delay: 0.0002...0.005, losses: [0, 0, 0.02])
        let drawn: PartitionPolicy? = ledger.happens(0.5) ? nil : .available
        try await cluster.formRoom(policy: policy ?? drawn)
        try await cluster.run(for: OfficeWorkload.settlingTime)
    }

    private func play(_ week: OfficeWeek, of office: Office, in cluster: Cluster) async throws {
        let ledger: Ledger = cluster.ledger
        cluster.workloads = [
            OfficeWorkload(office, ledger: ledger), LockWorkload(office.machines, ledger: ledger),
        ]
        var asleep: [Int] = []
        for (time, machine, event) in week.events where ledger.violation == nil {
            try await cluster.run(for: time - ledger.now, isActive: true, addsFaults: false) {
                for container in office.containers {
                    _ = cluster.faults.administrator.join(container)
                }
                return false
            }
            switch event {
            case .start: try await machine.start()
            case .stop(let end): await machine.stop(end)
            case .replace(let end): await machine.replace(after: end)
            case .sleep(let duration):
                machine.pause(for: duration)
                asleep.append(machine.index)
            case .wake: asleep.removeAll { $0 == machine.index }
            }
            let awake: [Int] = cluster.machines.map(\.index).filter { !asleep.contains($0) }
            cluster.simulation.network.partition(groups: [awake] + asleep.map { [$0] })
        }
        let isWhole: Bool = try await cluster.run(for: .seconds(60)) {
            guard office.containers.allSatisfy(cluster.faults.administrator.join) else {
                return false
            }
            for machine in office.machines where await !machine.isReunited(with: office.machines) {
                return false
            }
            return true
        }
        ledger.require(isWhole, .noSharedFate, "a machine has not returned to the room")
        try await cluster.finish(after: .seconds(35))
    }
}
