import Huddle
import HuddleTesting
import MeshWire

/// Draws faults that hit a write in flight, or a lock holder between its read and its write.
///
/// Faults overlap, and no member is lost or removed, so the room must recover without an adoption.
final class AimedFaults {
    private let cluster: Cluster
    private let ledger: Ledger
    private let values: ValueCommands
    private let lockedCounter: LockedCounter
    /// About the time from a write's request to its response.
    private let writeTime: Duration
    /// The mean time between two faults, in seconds.
    private let interval: Double
    private var nextFault: Duration
    private var restarts: [(machine: Machine, due: Duration)] = []
    private var cuts: [(side: [Int], end: Duration)] = []

    init(in cluster: Cluster, values: ValueCommands, lockedCounter: LockedCounter, delay: Duration)
    {
        self.cluster = cluster
        ledger = cluster.ledger
        self.values = values
        self.lockedCounter = lockedCounter
        writeTime = delay * 4 + .milliseconds(6)
        interval = ledger.pick([3, 5, 8]) ?? 5
        nextFault = ledger.now
    }

    var isIdle: Bool {
        restarts.isEmpty && cuts.isEmpty && cluster.machines.allSatisfy(\.isResponsive)
    }

    /// Ends the faults whose time is over.
    func repair() async throws {
        let now: Duration = ledger.now
        for restart in restarts where restart.due <= now { try await restart.machine.start() }
        restarts.removeAll { $0.due <= now }
        guard cuts.contains(where: { $0.end <= now }) else { return }
        cuts.removeAll { $0.end <= now }
        updatePartition()
    }

    /// Begins a fault if one is due and has a target; call it right after a step's requests were written.
    func strike() async throws {
        guard ledger.now >= nextFault else { return }
        let running: [Machine] = cluster.machines.filter(\.isResponsive)
        // Longer than a lease, so that another holder begins.
        let absence: Duration = ledger.seconds(7...10)
        if ledger.happens(0.15),
            let holder = lockedCounter.stallScript(
                on: running,
                for: absence + ledger.seconds(0...1)
            )
        {
            await hit(holder, for: absence)
        } else if let (writer, time) = values.latestWrite, time == ledger.now, writer.isResponsive {
            try await hitWrite(of: writer, among: running)
        } else {
            return
        }
        nextFault = ledger.now + ledger.seconds(0.2...2 * interval)
    }

    private func hitWrite(of writer: Machine, among running: [Machine]) async throws {
        let leader: Machine? = await self.leader(of: writer, among: running)
        try await cluster.simulation.clock.sleep(
            for: ledger.random.duration(in: .zero...writeTime)
        )
        // An acknowledgment that has just arrived is the one that a fault is most likely to undo.
        for machine in running { await machine.readOutput() }
        // A long absence outlasts the 30 s for which sessions keep a participant.
        let longer: ClosedRange<Double> = ledger.happens(0.08) ? 32...36 : 2...8
        let duration: Duration = ledger.seconds(ledger.happens(0.3) ? 0.2...1.5 : longer)
        let target: Machine = ledger.pick([writer, leader ?? writer] + running.prefix(1)) ?? writer
        switch ledger.number(in: 0...9) {
        case 0:
            for machine in running {
                await stop(machine, .powerCut, for: ledger.seconds(0.5...4))
            }
        case 1...2:
            let others: [Machine] = cluster.machines.filter { _ in ledger.happens(0.4) }
            cutOff(others + [target], for: duration)
        default: await hit(target, for: duration)
        }
    }

    private func leader(of member: Machine, among machines: [Machine]) async -> Machine? {
        guard let view = await member.node?.room?.view else { return nil }
        return machines.first { $0.key == view.leader }
    }

    private func hit(_ machine: Machine, for duration: Duration) async {
        switch ledger.number(in: 0...8) {
        case 0...2: cutOff([machine], for: duration)
        case 3...4: machine.pause(for: duration)
        case 5: await machine.sleep(for: duration)
        case 6: await stop(machine, .kill, for: duration)
        case 7: await stop(machine, .powerCut, for: duration)
        default: await stop(machine, .shutdown, for: duration)
        }
    }

    private func stop(_ machine: Machine, _ end: Machine.End, for duration: Duration) async {
        await machine.stop(end)
        restarts.append((machine, ledger.now + duration))
    }

    private func cutOff(_ side: [Machine], for duration: Duration) {
        cuts.append((side.map(\.index), ledger.now + duration))
        updatePartition()
    }

    /// Two machines reach each other if they are on the same side of every cut.
    private func updatePartition() {
        var groups: [[Int]] = [cluster.machines.map(\.index)]
        for (side, _) in cuts {
            groups = groups.flatMap {
                [$0.filter(side.contains), $0.filter { !side.contains($0) }]
            }
            groups.removeAll(where: \.isEmpty)
        }
        ledger.note("the sides are \(groups.map { $0.map { cluster.machines[$0].name } })")
        cluster.simulation.network.partition(groups: groups)
    }
}
