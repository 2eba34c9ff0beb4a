import Huddle
import HuddleTesting
import MeshFaults
import MeshWire

/// Draws the faults of a run, one at a time for each machine, and undoes them when their time is over.
final class FaultSchedule {
    private enum Repair { case heal, restart, rejoin }

    let administrator: Administrator
    /// Whether a restart may make a server of a machine, or undo that.
    var changesRoles: Bool = false

    private let machines: [Machine]
    private let network: SimulatedNetwork
    private let ledger: Ledger
    /// The mean time between two faults.
    private let interval: Double
    private var repairs: [(machine: Machine, repair: Repair, due: Duration)] = []
    private var nextFault: Duration

    init(_ machines: [Machine], network: SimulatedNetwork, ledger: Ledger) {
        self.machines = machines
        self.network = network
        self.ledger = ledger
        administrator = Administrator(machines, ledger: ledger)
        interval = ledger.pick([4, 10, 25]) ?? 10
        nextFault = ledger.now + ledger.seconds(1...interval)
    }

    /// Gives all links one of these delays in seconds, and one of these rates of loss; returns the delay.
    @discardableResult
    func impairLinks(delay: ClosedRange<Double>, losses: [Double]) -> Duration {
        var conditions: LinkConditions = LinkConditions()
        conditions.delay = ledger.seconds(delay)
        if let loss = ledger.pick(losses), loss > 0 {
            conditions.loss = .independent(loss)
        }
        network.set(conditions)
        ledger.note("links: \(conditions)")
        return conditions.delay
    }

    var isIdle: Bool { repairs.isEmpty && !administrator.isBusy }

    /// Puts a machine behind a link on which a join takes longer than two seconds.
    func makeDistant(_ machine: Machine) {
        var conditions: LinkConditions = LinkConditions()
        conditions.delay = ledger.seconds(0.6...1.2)
        for other in machines where other !== machine {
            network.set(conditions, between: machine.index, and: other.index)
        }
        ledger.note("links of \(machine.name): \(conditions)")
        machine.disturb(for: .seconds(3600))
    }

    func step(addsFaults: Bool) async throws {
        for index in repairs.indices.reversed() where repairs[index].due <= ledger.now {
            let (machine, repair, _) = repairs[index]
            if try await perform(repair, on: machine) { repairs.remove(at: index) }
        }
        for machine in machines
        where machine.standing == .outside && machine.wasRemoved && !awaitsRepair(machine) {
            repairs.append((machine, .rejoin, ledger.now + ledger.seconds(1...8)))
        }
        await administrator.adoptIfNeeded(
            isHopeless: machines.contains { $0.standing == .lost }
                && repairs.allSatisfy { $0.repair == .rejoin }
        )
        guard addsFaults, ledger.now >= nextFault, !administrator.isBusy else { return }
        nextFault = ledger.now + ledger.seconds(0.5...2 * interval)
        await addFault()
    }

    /// Cuts the power of all machines, unless other faults have taken all but one.
    func cutPower() async {
        guard isSettled, healthy.count > 1, !administrator.isBusy else { return }
        for machine in machines where machine.node != nil {
            await stop(machine, .powerCut, for: ledger.seconds(1...8))
        }
    }

    private var healthy: [Machine] {
        machines.filter { $0.isResponsive && $0.stay != nil && !awaitsRepair($0) }
    }

    /// A join that is under way could not tell whether a power cut or a removal has undone it.
    private var isSettled: Bool { !machines.contains { $0.standing == .outside } }

    private func addFault() async {
        guard healthy.count > 1, let machine = ledger.pick(healthy) else { return }
        // A long absence outlasts the 30 s for which sessions keep a participant.
        let duration: Duration = ledger.seconds(ledger.happens(0.3) ? 32...42 : 1...8)
        switch ledger.number(in: 0...13) {
        case 0...3: cutOff(machine, for: duration)
        case 4...6: await stop(machine, .kill, for: duration)
        case 7: await stop(machine, .shutdown, for: duration + .seconds(13))
        case 8: machine.pause(for: duration)
        case 9:
            machine.leaveRoom()
            repairs.append((machine, .rejoin, ledger.now + duration))
        case 10...11 where isSettled:
            guard let author = ledger.pick(healthy.filter { $0 !== machine }) else { return }
            if ledger.happens(0.25) {
                cutOff(machine, for: duration)
            } else if ledger.happens(0.33) {
                await stop(machine, .kill, for: duration)
            }
            await administrator.remove(machine, on: author)
        case 12: await cutPower()
        case 13 where isSettled: await machine.lose()
        default: break
        }
    }

    private func awaitsRepair(_ machine: Machine) -> Bool {
        repairs.contains { $0.machine === machine }
    }

    private func cutOff(_ machine: Machine, for duration: Duration) {
        ledger.note("\(machine.name) is cut off for \(duration)")
        machine.disturb(for: duration)
        repairs.append((machine, .heal, ledger.now + duration))
        updatePartition(without: nil)
    }

    private func stop(_ machine: Machine, _ end: Machine.End, for duration: Duration) async {
        await machine.stop(end)
        repairs.append((machine, .restart, ledger.now + duration))
    }

    private func perform(_ repair: Repair, on machine: Machine) async throws -> Bool {
        switch repair {
        case .heal:
            ledger.note("\(machine.name) is reconnected")
            updatePartition(without: machine)
        case .restart:
            if changesRoles, ledger.happens(0.3) { machine.isServer.toggle() }
            try await machine.start()
        case .rejoin: return administrator.join(machine)
        }
        return true
    }

    /// Those that are cut off at the same time form one side.
    private func updatePartition(without healed: Machine?) {
        let away: [Int] = repairs.filter { $0.repair == .heal && $0.machine !== healed }.map(
            \.machine.index
        )
        network.partition(groups: [away, machines.map(\.index).filter { !away.contains($0) }])
    }
}
