import Huddle
import HuddleClient
import MeshWire

/// Programs that pipeline writes, reads and fault rules, and watch the values.
final class ValueWorkload: Workload {
    private final class Watcher {
        let program: Program
        var seen: [String: JSON] = [:]
        var isOpen: Bool = true

        init(_ program: Program) { self.program = program }
    }

    private let ledger: Ledger
    private var watchers: [Watcher] = []
    private var keyCount: Int = 0

    init(ledger: Ledger) { self.ledger = ledger }

    func act(on machine: Machine) async {
        guard ledger.happens(0.012), let program = machine.connect("values") else { return }
        switch ledger.number(in: 0...4) {
        case 0: watch(with: program)
        case 1: setAndClearFault(with: program)
        default: writeAndRead(with: program)
        }
    }

    /// A watcher's last event for each key has the value that its node holds.
    func askLastQuestions() {
        for watcher in watchers where watcher.isOpen && watcher.program.isActive {
            watcher.program.ask("values.list", ["local": true]) { [self] answer in
                let held: [JSON] = (try? answer.get())?["values"]?.elements ?? []
                for key in watcher.seen.keys.sorted() where watcher.isOpen {
                    let value: JSON = held.first { $0["key"]?.text == key }?["value"] ?? .null
                    ledger.require(
                        watcher.seen[key] == value,
                        .gaps,
                        "\(watcher.program.name) has not seen that \(key) is \(value)"
                    )
                }
            }
        }
    }

    private func watch(with program: Program) {
        let watcher: Watcher = Watcher(program)
        watchers.append(watcher)
        program.ask("subscribe", ["topic": "values"])
        program.onEvent = { kind, event in
            watcher.isOpen = watcher.isOpen && kind == "value"
            if let key = event["key"]?.text { watcher.seen[key] = event["value"] ?? .null }
        }
    }

    private func writeAndRead(with program: Program) {
        keyCount += 1
        let key: JSON = "key\(keyCount)"
        var isWritten: Bool = false
        program.ask("values.set", ["key": key, "value": "first"])
        program.ask("values.set", ["key": key, "value": "second"]) {
            if case .success = $0 { isWritten = true }
        }
        let (spelling, stale): (String, JSON) = (
            ledger.pick(["if_absent", "ifabsent", "ifAbsnet", "ifUnchanged"]) ?? "", true
        )
        program.ask("values.set", ["key": key, "value": "third", spelling: stale]) { [self] in
            ledger.require((try? $0.get()) == .none, .outcomes, "'\(spelling)' is ignored")
        }
        let (machine, start): (Machine, Duration) = (program.stay.machine, ledger.now)
        program.ask("values.get", ["key": key]) { [self, unowned program] answer in
            program.close()
            // A merge may take a write back before it applies it again.
            guard isWritten, machine.calmFrom <= start, let value = try? answer.get()["value"]
            else {
                return
            }
            ledger.require(value == "second", .order, "\(program.name) reads \(value) for \(key)")
        }
    }

    private func setAndClearFault(with program: Program) {
        program.ask("fault.set", ["conditions": "delay 1ms"])
        program.ask("fault.clear")
        program.ask("status") { [self, unowned program] _ in
            program.ask("fault.list") { [self] answer in
                program.close()
                let rules: JSON = (try? answer.get())?["active"] ?? .null
                ledger.require(rules == [], .order, "\(program.name) has cleared \(rules)")
            }
        }
    }
}
