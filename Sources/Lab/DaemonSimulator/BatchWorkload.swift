import Huddle
import HuddleClient
import HuddleTesting
import MeshWire

/// Programs that write many keys at once, so that the writes share log entries, and power cuts aimed at them.
final class BatchWorkload: Workload {
    private let machines: [Machine]
    private let ledger: Ledger
    private let faults: FaultSchedule
    private let simulation: Simulation
    private let writesAreFinal: Bool
    private var keyCount: Int = 0
    private var revisions: [String: JSON] = [:]
    /// The keys whose writes have a condition that cannot hold.
    private var hopeless: Set<String> = []

    init(_ cluster: Cluster, writesAreFinal: Bool) {
        machines = cluster.machines
        ledger = cluster.ledger
        faults = cluster.faults
        simulation = cluster.simulation
        self.writesAreFinal = writesAreFinal
    }

    func act(on machine: Machine) async {
        guard ledger.happens(0.005), let program = machine.connect("batch") else { return }
        for _ in 0..<ledger.number(in: 2...40) { write(with: program) }
        guard ledger.happens(0.08) else { return }
        await program.write()
        try? await simulation.clock.sleep(for: ledger.seconds(0...0.06))
        await faults.cutPower()
    }

    func askLastQuestions() {
        let losesNothing: Bool = writesAreFinal && !faults.administrator.hasAdopted
        for machine in machines where machine.stay != nil {
            machine.connect("batch")?.ask("values.list", ["prefix": "batch", "local": true]) {
                [self] answer in
                var held: [String: JSON] = [:]
                for value in (try? answer.get())?["values"]?.elements ?? [] {
                    held[value["key"]?.text ?? ""] = value["revision"]
                }
                for key in hopeless.sorted() {
                    ledger.require(held[key] == .none, .finality, "\(machine.name) has \(key)")
                }
                for key in revisions.keys.sorted() where losesNothing {
                    ledger.require(
                        held[key] == revisions[key],
                        .finality,
                        "\(machine.name) lacks the acknowledged revision of \(key)"
                    )
                }
            }
        }
    }

    private func write(with program: Program) {
        keyCount += 1
        let key: String = "batch\(keyCount)"
        let isHopeless: Bool = ledger.happens(0.2)
        if isHopeless { hopeless.insert(key) }
        program.ask(
            "values.set",
            ["key": .string(key), "value": "v", "ifRevision": isHopeless ? JSON("1-1-1") : .none]
        ) { [self, unowned program] answer in
            if program.unansweredCount == 0 { program.close() }
            if case .failure(let failure) = answer {
                ledger.require(
                    !failure.message.contains("malformed"),
                    .outcomes,
                    "the batch of \(key) cannot be read"
                )
            }
            guard let revision = try? answer.get()["revision"] else { return }
            ledger.require(!isHopeless, .finality, "the condition of \(key) is ignored")
            ledger.require(
                !revisions.values.contains(revision),
                .finality,
                "\(key) shares revision \(revision)"
            )
            revisions[key] = revision
        }
    }
}
