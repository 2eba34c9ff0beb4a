import Huddle
import HuddleClient
import MeshWire

/// Programs that announce themselves with ephemeral values, and watchers that follow them by their prefix.
final class PresenceWorkload: Workload {
    private final class Owner {
        let program: Program
        let key: String
        /// The value that was acknowledged last; `nil` while a write is open, or after one has failed.
        var value: JSON?
        var goneAt: Duration?

        init(_ program: Program, key: String) { (self.program, self.key) = (program, key) }
    }

    private final class Watcher {
        let program: Program
        var seen: [String: JSON] = [:]
        var isOpen: Bool = false

        init(_ program: Program) { self.program = program }
    }

    private static let prefix: String = "here/"

    private let ledger: Ledger
    private let machines: [Machine]
    private var owners: [Owner] = []
    private var watchers: [Watcher] = []

    init(_ machines: [Machine], ledger: Ledger) {
        (self.machines, self.ledger) = (machines, ledger)
    }

    func act(on machine: Machine) async {
        guard ledger.happens(0.015) else { return }
        let own: Owner? = ledger.pick(
            owners.filter { $0.program.stay === machine.stay && $0.program.isActive }
        )
        switch (ledger.number(in: 0...5), own) {
        case (0, _): if let program = machine.connect("watch") { watch(with: program) }
        case (1, let owner?): owner.program.close()
        case (2, let owner?) where owner.value != .none: write(owner)
        default:
            guard let program = machine.connect("presence") else { return }
            let owner: Owner = Owner(program, key: "\(Self.prefix)\(owners.count)")
            owners.append(owner)
            write(owner)
        }
    }

    /// A node that runs undisturbed does not keep the values of one that has been down for longer than a lease.
    func step() async {
        for owner in owners where owner.goneAt == nil && owner.program.isClosed {
            owner.goneAt = ledger.now
        }
        for owner in owners
        where owner.goneAt.map({
            (.seconds(15) ..< .milliseconds(15_100)).contains(ledger.now - $0)
        }) == true {
            let others: [Machine] = machines.filter { $0 !== owner.program.stay.machine }
            let isDown: Bool =
                owner.program.stay.machine.node == nil && !owner.program.stay.isCurrent
            guard isDown, others.allSatisfy({ $0.calmFrom < owner.goneAt ?? .zero }) else {
                continue
            }
            for machine in others where await machine.node?.room?.view?.isUsable == true {
                let value: Value? = await machine.node?.room?.shared.values[owner.key]
                ledger.require(value == nil, .presence, "\(machine.name) still has \(owner.key)")
            }
        }
    }

    func askLastQuestions() {
        for machine in machines {
            machine.connect("last")?.ask(
                "values.list",
                ["prefix": .string(Self.prefix), "local": true]
            ) { [self] in
                guard let list = try? $0.get() else { return }
                compare(Self.values(in: list), on: machine)
            }
        }
    }

    private func compare(_ held: [String: JSON], on machine: Machine) {
        for owner in owners where !owner.program.isActive || owner.value != .none {
            let wanted: JSON? = owner.program.isActive ? owner.value : .none
            ledger.require(
                held[owner.key] == wanted,
                .presence,
                "\(machine.name) has \(held[owner.key] ?? .null) for \(owner.key) of \(owner.program.name)"
            )
        }
        for watcher in watchers
        where watcher.isOpen && watcher.program.isActive && watcher.program.stay === machine.stay {
            ledger.require(
                watcher.seen == held,
                .gaps,
                "\(watcher.program.name) has seen \(watcher.seen.keys.sorted()), not \(held.keys.sorted())"
            )
        }
    }

    private func write(_ owner: Owner) {
        let value: JSON = .string("\(Int(ledger.now.milliseconds))")
        owner.value = .none
        owner.program.ask(
            "values.set",
            ["key": .string(owner.key), "value": value, "ephemeral": true]
        ) {
            if case .success = $0 { owner.value = value }
        }
    }

    private func watch(with program: Program) {
        let watcher: Watcher = Watcher(program)
        watchers.append(watcher)
        program.ask(
            "subscribe",
            ["topic": "values", "prefix": .string(Self.prefix), "initial": true]
        ) {
            guard let list = try? $0.get() else { return }
            (watcher.seen, watcher.isOpen) = (Self.values(in: list), true)
        }
        program.onEvent = { kind, event in
            watcher.isOpen = watcher.isOpen && kind == "value"
            guard let key = event["key"]?.text else { return }
            watcher.seen[key] = event["value"] == .null ? .none : event["value"]
        }
    }

    private static func values(in list: JSON) -> [String: JSON] {
        let pairs: [(String, JSON)] = (list["values"]?.elements ?? []).map {
            ($0["key"]?.text ?? "", $0["value"] ?? .null)
        }
        return Dictionary(uniqueKeysWithValues: pairs)
    }
}
