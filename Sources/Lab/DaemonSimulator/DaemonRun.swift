import Foundation
import Huddle
import HuddleTesting
import MeshWire

/// Runs several daemons and their clients in virtual time, under faults that are drawn from a seed.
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

    private static let tick: Duration = .milliseconds(100)
    /// Longer than the 30 s after which a message to an absent member fails.
    private static let recovery: Duration = .seconds(45)

    private let seed: UInt64
    private let nodes: Int?
    private let duration: Duration

    /// `duration` is the time in which clients act and faults begin.
    package init(seed: UInt64, nodes: Int? = nil, duration: Duration? = nil) {
        (self.seed, self.nodes, self.duration) = (seed, nodes, duration ?? .seconds(60))
    }

    /// Passes each request, response and fault to `trace`; it throws only if a folder cannot be used.
    package func run(trace: (@Sendable (String) -> Void)? = nil) async throws -> Report {
        let folder: URL = FileManager.default.temporaryDirectory.appending(
            path: "huddle-sim-\(UUID().uuidString)"
        )
        defer { try? FileManager.default.removeItem(at: folder) }
        let simulation: Simulation = Simulation(seed: seed)
        return try await simulation.drive {
            do {
                return Result<Report, any Error>.success(
                    try await run(in: simulation, folder, trace)
                )
            } catch {
                return .failure(error)
            }
        }.get()
    }

    private func run(
        in simulation: Simulation,
        _ folder: URL,
        _ trace: (@Sendable (String) -> Void)?
    ) async throws -> Report {
        let ledger: Ledger = Ledger(simulation, trace: trace)
        let machines: [Machine] = (0..<(nodes ?? ledger.pick([2, 3, 3, 3, 4]) ?? 3)).map {
            Machine(index: $0, below: folder, in: simulation, ledger: ledger)
        }
        var failure: (any Error)?
        do { try await play(machines, in: simulation, ledger) } catch { failure = error }
        let report: Report = Report(
            seed: seed,
            nodes: machines.count,
            simulated: ledger.now,
            trace: simulation.fingerprint,
            checks: ledger.checks,
            violation: ledger.violation.map { ($0.rule.rawValue, $0.detail) }
        )
        for machine in machines { await machine.stop(isKilled: true) }
        // The daemons' tasks end before their folders go.
        try await simulation.clock.sleep(for: .seconds(3))
        if let failure { throw failure }
        return report
    }

    private func play(
        _ machines: [Machine],
        in simulation: Simulation,
        _ ledger: Ledger
    ) async throws {
        let faults: FaultSchedule = FaultSchedule(
            machines,
            network: simulation.network,
            ledger: ledger
        )
        var workloads: [any Workload] = []

        /// Takes steps until `isDone`, and returns whether that was within `limit`.
        @discardableResult
        func run(
            for limit: Duration,
            isActive: Bool = false,
            until isDone: () -> Bool = { false }
        ) async throws -> Bool {
            let end: Duration = ledger.now + limit
            while ledger.violation == nil, ledger.now < end {
                if isDone() { return true }
                for machine in machines { await machine.readOutput() }
                try await faults.step(addsFaults: isActive)
                for workload in workloads {
                    workload.step()
                    for machine in machines
                    where isActive && machine.isResponsive && machine.stay != nil {
                        await workload.act(on: machine)
                    }
                }
                for machine in machines { await machine.writeRequests() }
                try await simulation.clock.sleep(for: Self.tick)
            }
            return false
        }

        for machine in machines { try await machine.start() }
        let policy: PartitionPolicy = ledger.happens(0.2) ? .majority(survivor: nil) : .available
        _ = try await machines[0].node?.createRoom(named: "simulation", policy: policy)
        machines[0].didEnterRoom()
        let hasFormed: Bool = try await run(for: .seconds(120)) {
            machines.allSatisfy { faults.join($0) && $0.stay != nil }
        }
        ledger.require(hasFormed, .noSharedFate, "the room has not formed")
        if ledger.happens(0.25), let last = machines.last { faults.makeDistant(last) }
        workloads = [
            MessageWorkload(machines, ledger: ledger), ChatWorkload(machines, ledger: ledger),
            FileWorkload(machines, ledger: ledger), ValueWorkload(ledger: ledger),
        ]
        try await run(for: duration, isActive: true)
        let hasRecovered: Bool = try await run(for: .seconds(300)) {
            faults.isIdle && machines.allSatisfy { $0.isResponsive && $0.stay != nil }
        }
        ledger.require(hasRecovered, .noSharedFate, "a member has not returned to the room")
        try await run(for: Self.recovery)
        for workload in workloads { workload.askLastQuestions() }
        try await run(for: .seconds(1))
        for workload in workloads { workload.finish() }
        for machine in machines { machine.finish() }
    }
}
