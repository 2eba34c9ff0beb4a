import Huddle
import HuddleClient
import MeshCrypto
import MeshWire

/// The person who looks after the room: invites machines, removes them, and adopts a side.
final class Administrator {
    /// How long the room must be without a primary side before it is adopted.
    private static let adoptionDelay: Duration = .seconds(20)

    private let machines: [Machine]
    private let ledger: Ledger
    /// The program that carries out each machine's attempt to join.
    private var joins: [Int: Program] = [:]
    /// The removal or adoption that awaits its response.
    private var command: Program?
    private var primaryMissingSince: Duration?
    private(set) var hasAdopted: Bool = false

    init(_ machines: [Machine], ledger: Ledger) {
        self.machines = machines
        self.ledger = ledger
    }

    var isBusy: Bool { command?.isClosed == false }

    /// Lets a machine ask a member for an invitation and join; returns whether it is in the room.
    func join(_ machine: Machine) -> Bool {
        guard machine.standing == .outside else { return true }
        guard machine.isResponsive, joins[machine.index]?.isClosed != false,
            let inviter = ledger.pick(machines.filter { $0.stay != nil && !$0.isTemporary })?
                .connect("invite")
        else { return false }
        joins[machine.index] = inviter
        inviter.ask("invite.open", ["seconds": 30, "temporary": .bool(machine.isTemporary)]) {
            [weak self, unowned inviter] answer in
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

    /// Removes a machine from the room, whether or not it is in reach.
    func remove(_ target: Machine, on author: Machine) async {
        guard let program = author.connect("remove") else { return }
        command = program
        await target.willBeRemoved()
        for machine in machines { machine.disturb(for: .zero) }
        program.ask("room.remove", ["member": .string(target.key.fingerprint)]) {
            [unowned program] answer in
            target.didEndRemoval(isDone: (try? answer.get()) != .none)
            program.close()
        }
    }

    /// Adopts a side once the room has had no primary one for a while.
    ///
    /// `isHopeless` means that all machines which will ever return are connected. An adoption at any
    /// other time could make a second primary side, as the manual warns.
    func adoptIfNeeded(isHopeless: Bool) async {
        let members: [Machine] = machines.filter { $0.stay != nil }
        var isMissing: Bool = isHopeless && !isBusy && members.allSatisfy(\.isResponsive)
        for machine in members where isMissing {
            isMissing = await machine.node?.room?.view?.isPrimary == false
        }
        primaryMissingSince = isMissing ? primaryMissingSince ?? ledger.now : nil
        guard let since = primaryMissingSince, ledger.now - since >= Self.adoptionDelay,
            let program = ledger.pick(members)?.connect("adopt")
        else { return }
        command = program
        hasAdopted = true
        for machine in machines { machine.disturb(for: .zero) }
        program.ask("room.adopt") { [unowned program] _ in program.close() }
    }
}
