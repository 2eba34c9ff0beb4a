import Huddle
import HuddleTesting
import MeshFaults
import MeshWire

/// Draws the faults of a run, one at a time for each machine, and undoes them when their time is over.
final class FaultSchedule {
    private enum Repair { case heal, restart, rejoin }

    private let machines: [Machine]
    private let network: SimulatedNetwork
    private let ledger: Ledger
    /// The mean time between two faults.
    private let interval: Double
    private var repairs: [(machine: Machine, repair: Repair, due: Duration)] = []
    private var nextFault: Duration
    /// The attempt to join that a machine has under way.
    private var joins: [Int: Program] = [:]

    init(_ machines: [Machine], network: SimulatedNetwork, ledger: Ledger) {
        (self.machines, self.network, self.ledger) = (machines, network, ledger)
        interval = ledger.pick([4, 10, 25]) ?? 10
        nextFault = ledger.now + ledger.seconds(1...interval)
    }

    /// Gives all links a short delay, and perhaps loss.
    func impairLinks() {
        var conditions: LinkConditions = LinkConditions()
        conditions.delay = ledger.seconds(0.001...0.03)
        if let loss = ledger.pick([0, 0, 0.02, 0.1]), loss > 0 {
            conditions.loss = .independent(loss)
        }
        network.set(conditions)
        ledger.note("links: \(conditions)")
    }

    var isIdle: Bool { repairs.isEmpty }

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
        guard addsFaults, ledger.now >= nextFault else { return }
        nextFault = ledger.now + ledger.seconds(0.5...2 * interval)
        let healthy: [Machine] = machines.filter { machine in
            machine.isResponsive && machine.stay != nil
                && !repairs.contains { $0.machine === machine }
        }
        guard healthy.count > 1, let machine = ledger.pick(healthy) else { return }
        // A long absence outlasts the 30 s for which sessions keep a participant.
        let duration: Duration = ledger.seconds(ledger.happens(0.3) ? 32...42 : 1...8)
        switch ledger.number(in: 0...9) {
        case 0...3: cutOff(machine, for: duration)
        case 4...6: await stop(machine, isKilled: true, for: duration)
        case 7: await stop(machine, isKilled: false, for: duration + .seconds(13))
        case 8: machine.pause(for: duration)
        default:
            machine.leaveRoom()
            repairs.append((machine, .rejoin, ledger.now + duration))
        }
    }

    /// Lets a machine ask a member for an invitation and join; returns whether it is in the room.
    func join(_ machine: Machine) -> Bool {
        guard machine.isOutside else { return true }
        guard joins[machine.index] == nil || joins[machine.index]?.isClosed == true,
            let inviter = ledger.pick(machines.filter { $0.stay != nil })?.connect("invite")
        else { return false }
        joins[machine.index] = inviter
        inviter.ask("invite.open", ["seconds": 30]) { [weak self, unowned inviter] answer in
            inviter.close()
            guard let link = try? answer.get()["link"], let guest = machine.connect("join") else {
                return
            }
            self?.joins[machine.index] = guest
            guest.ask("room.join", ["target": link]) { [unowned guest] answer in
                if case .success = answer { machine.didEnterRoom() }
                guest.close()
            }
        }
        return false
    }

    private func cutOff(_ machine: Machine, for duration: Duration) {
        ledger.note("\(machine.name) is cut off for \(duration)")
        machine.disturb(for: duration)
        repairs.append((machine, .heal, ledger.now + duration))
        updatePartition(without: nil)
    }

    private func stop(_ machine: Machine, isKilled: Bool, for duration: Duration) async {
        await machine.stop(isKilled: isKilled)
        repairs.append((machine, .restart, ledger.now + duration))
    }

    private func perform(_ repair: Repair, on machine: Machine) async throws -> Bool {
        switch repair {
        case .heal:
            ledger.note("\(machine.name) is reconnected")
            updatePartition(without: machine)
        case .restart: try await machine.start()
        case .rejoin: return join(machine)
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
