import Huddle
import HuddleClient
import MeshWire

/// A neighbor of the applications that writes mergeable values, so that the sides have something to merge.
///
/// Each note has a key of its own, so every acknowledged one must be on all machines in the end.
final class Notes: Workload {
    static let prefix: String = "note/"

    private let machines: [Machine]
    private let ledger: Ledger
    private var count: Int = 0
    private var acknowledged: Set<String> = []

    init(_ machines: [Machine], ledger: Ledger) {
        self.machines = machines
        self.ledger = ledger
    }

    func act(on machine: Machine) {
        guard ledger.happens(0.03), let program = machine.connect("note") else { return }
        count += 1
        let key: String = "\(Self.prefix)\(count)"
        program.ask("values.set", ["key": .string(key), "value": "", "mergeable": true]) {
            [self, unowned program] answer in
            program.close()
            if case .success = answer { acknowledged.insert(key) }
        }
    }

    func askLastQuestions() {
        let wanted: Set<String> = acknowledged
        for machine in machines {
            machine.connect("notes")?.ask("values.list", ["prefix": .string(Self.prefix)]) {
                [self] answer in
                let held: [JSON] = (try? answer.get())?["values"]?.elements ?? []
                let lost: [String] = wanted.subtracting(held.compactMap { $0["key"]?.text })
                    .sorted()
                ledger.require(lost.isEmpty, .outcomes, "\(machine.name) lacks \(lost)")
            }
        }
    }
}
