import Foundation
import Huddle
import HuddleTesting
import MeshWire

/// The machines of one simulation, whose programs take a step every tenth of a virtual second.
final class Cluster {
    static let tick: Duration = .milliseconds(100)

    let simulation: Simulation
    let ledger: Ledger
    let machines: [Machine]
    let faults: FaultSchedule
    var workloads: [any Workload] = []

    private init(
        _ simulation: Simulation,
        names: (Ledger) -> [String],
        below folder: URL,
        trace: ((String) -> Void)?
    ) {
        let ledger: Ledger = Ledger(simulation, trace: trace)
        (self.simulation, self.ledger) = (simulation, ledger)
        machines = names(ledger).enumerated().map {
            Machine(index: $0, name: $1, below: folder, in: simulation, ledger: ledger)
        }
        faults = FaultSchedule(machines, network: simulation.network, ledger: ledger)
    }

    /// Runs `body` with this many machines, or else two to four.
    static func with<Value: Sendable>(
        seed: UInt64,
        nodes: Int?,
        trace: (@Sendable (String) -> Void)? = nil,
        _ body: @escaping @Sendable (Cluster) async throws -> Value
    ) async throws -> Value {
        let names: @Sendable (Ledger) -> [String] = { ledger in
            let usual: [String] = ["ada", "bob", "cy", "dee"]
            return (0..<(nodes ?? ledger.pick([2, 3, 3, 3, 4]) ?? 3)).map {
                $0 < usual.count ? usual[$0] : "pc\($0 + 1)"
            }
        }
        return try await with(seed: seed, names: names, trace: trace, body)
    }

    /// Runs `body` in virtual time with a new cluster, and removes its folders afterwards.
    static func with<Value: Sendable>(
        seed: UInt64,
        names: @escaping @Sendable (Ledger) -> [String],
        trace: (@Sendable (String) -> Void)? = nil,
        _ body: @escaping @Sendable (Cluster) async throws -> Value
    ) async throws -> Value {
        let folder: URL = FileManager.default.temporaryDirectory.appending(
            path: "huddle-sim-\(UUID().uuidString)"
        )
        defer { try? FileManager.default.removeItem(at: folder) }
        let simulation: Simulation = Simulation(seed: seed)
        return try await simulation.drive {
            let cluster: Cluster = Cluster(simulation, names: names, below: folder, trace: trace)
            let result: Result<Value, any Error>
            do { result = .success(try await body(cluster)) } catch { result = .failure(error) }
            for machine in cluster.machines { await machine.stop(.kill) }
            // The daemons' tasks end before their folders go.
            try? await simulation.clock.sleep(for: .seconds(3))
            return result
        }.get()
    }

    var report: DaemonRun.Report {
        DaemonRun.Report(
            seed: simulation.seed,
            nodes: machines.count,
            simulated: ledger.now,
            trace: simulation.fingerprint,
            checks: ledger.checks,
            violation: ledger.violation.map { ($0.rule.rawValue, $0.detail) }
        )
    }

    /// Lets the healed room run for a while, and makes the checks that only the end allows.
    func finish(after recovery: Duration) async throws {
        try await run(for: recovery)
        try await run(for: .seconds(240)) { workloads.allSatisfy(\.isSettled) }
        for workload in workloads { workload.askLastQuestions() }
        // A replay shows these.
        for machine in machines {
            for question in ["status", "peers"] { machine.connect("last")?.ask(question) }
        }
        try await run(for: .seconds(1))
        for workload in workloads { workload.finish() }
        for machine in machines { machine.finish() }
    }

    /// Starts the daemons, and lets them into one room; without a `policy`, it has the library's default.
    func formRoom(policy: PartitionPolicy? = nil) async throws {
        for machine in machines { try await machine.start() }
        if let policy {
            _ = try await machines[0].node?.createRoom(named: "simulation", policy: policy)
        } else {
            _ = try await machines[0].node?.createRoom(named: "simulation")
        }
        machines[0].didEnterRoom()
        let hasFormed: Bool = try await run(for: .seconds(120)) {
            machines.allSatisfy { faults.administrator.join($0) && $0.stay != nil }
        }
        ledger.require(hasFormed, .noSharedFate, "the room has not formed")
    }

    /// Takes steps until `isDone` or a violation, and returns whether it was done within `limit`.
    ///
    /// Only while it `isActive` do workloads act and, if it `addsFaults`, random faults begin.
    @discardableResult
    func run(
        for limit: Duration,
        isActive: Bool = false,
        addsFaults: Bool = true,
        until isDone: () async -> Bool = { false }
    ) async throws -> Bool {
        let end: Duration = ledger.now + limit
        while ledger.violation == nil, ledger.now < end {
            if await isDone() { return true }
            try await step(isActive: isActive, addsFaults: addsFaults)
            try await simulation.clock.sleep(for: Self.tick)
        }
        return false
    }

    /// Lets the programs read their output, act, and write their requests.
    func step(isActive: Bool, addsFaults: Bool) async throws {
        for machine in machines { await machine.readOutput() }
        try await faults.step(addsFaults: isActive && addsFaults)
        for workload in workloads {
            await workload.step()
            for machine in machines where isActive && machine.isResponsive && machine.stay != nil {
                await workload.act(on: machine)
            }
        }
        for machine in machines { await machine.writeRequests() }
    }
}
