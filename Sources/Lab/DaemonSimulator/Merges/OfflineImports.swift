import Huddle
import HuddleClient
import MeshWire

/// Imports up to two megabytes of mergeable values at a time, under new keys or under the same ones on two sides.
final class OfflineImports: Workload {
    private struct Import {
        let prefix: String
        let count: Int
        let size: Int
        let isContested: Bool
        let program: Program
        var isAcknowledged: Bool?

        func value(_ number: Int) -> String {
            "\(program.name) \(number) " + String(repeating: "x", count: size)
        }
    }

    private let ledger: Ledger
    private var imports: [Import] = []

    init(ledger: Ledger) { self.ledger = ledger }

    var isSettled: Bool { imports.allSatisfy { $0.isAcknowledged != nil || !$0.program.isActive } }

    func act(on machine: Machine) {}

    func add(on machine: Machine) { start(on: [machine]) }

    /// Writes the same keys on two machines, which cannot reach each other.
    func contest(_ first: Machine, _ second: Machine) { start(on: [first, second]) }

    private func start(on machines: [Machine]) {
        let prefix: String = "bulk/\(imports.count)/"
        let size: Int = ledger.pick([200, 3000, 16000]) ?? 200
        let count: Int = ledger.number(in: 300_000...2_000_000) / (size + 300)
        for machine in machines {
            guard let program = machine.connect("import") else { continue }
            let next: Import = Import(
                prefix: prefix,
                count: count,
                size: size,
                isContested: machines.count > 1,
                program: program
            )
            let values: [JSON] = (0..<count).map {
                ["key": .string("\(prefix)\($0)"), "value": .string(next.value($0))]
            }
            let index: Int = imports.count
            imports.append(next)
            program.ask("values.import", ["values": .array(values), "mergeable": true]) {
                [self] answer in
                imports[index].isAcknowledged = (try? answer.get()) != nil
            }
        }
    }

    func check(_ outcome: MergeOutcomes) {
        for each in imports {
            let keys: [String] = (0..<each.count).map { "\(each.prefix)\($0)" }
            let kept: Int = keys.indices.count { outcome.has(each.value($0), under: keys[$0]) }
            ledger.require(
                kept == each.count || kept == 0 && each.isAcknowledged != true,
                .merges,
                "\(kept) of the \(each.count) values that \(each.program.name) imported are left"
            )
            ledger.require(
                each.isContested || !keys.contains(where: outcome.isListed),
                .merges,
                "'\(each.prefix)' has one writer, and conflicts"
            )
        }
    }
}
