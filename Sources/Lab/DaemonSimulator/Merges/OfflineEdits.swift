import Huddle
import HuddleClient
import MeshWire

/// Writes and deletes small mergeable values: some under keys of one process, and some under keys that all share.
final class OfflineEdits: Workload {
    /// The keys of one process, which it changes one request at a time.
    private final class Writer {
        let program: Program
        let prefix: String
        var isBusy: Bool = false

        init(_ program: Program, prefix: String) {
            self.program = program
            self.prefix = prefix
        }
    }

    /// A write of a shared key; its condition shows which value its writer had seen.
    private struct SharedWrite {
        let key: String
        let value: String
        let replaces: String?
        var isAcknowledged: Bool = false
    }

    private let ledger: Ledger
    private var writers: [Int: Writer] = [:]
    /// For each key of one process, the last acknowledged value and those sent after it; `nil` is a deletion.
    private var candidates: [String: [String?]] = [:]
    private var shared: [SharedWrite] = []
    private var count: Int = 0

    init(ledger: Ledger) { self.ledger = ledger }

    // order: all of them must hold
    var isSettled: Bool { writers.values.allSatisfy { !$0.isBusy || !$0.program.isActive } }

    func act(on machine: Machine) async {
        count += 1
        if writers[machine.index]?.program.isActive != true {
            writers[machine.index] = machine.connect("edit").map {
                Writer($0, prefix: "own/\(count)/")
            }
        }
        guard let writer = writers[machine.index], !writer.isBusy, ledger.happens(0.4) else {
            return
        }
        writer.isBusy = true
        guard ledger.happens(0.3) else { return changeOwnKey(by: writer) }
        let key: String = "shared/\(ledger.number(in: 0...3))"
        let seen: String? = await machine.node?.room?.shared.values[key]?.text
        let index: Int = shared.count
        shared.append(SharedWrite(key: key, value: "s\(count)", replaces: seen))
        let fields: KeyValuePairs<String, JSON?> = [
            "key": .string(key), "value": .string(shared[index].value), "mergeable": true,
            "expect": seen.map(JSON.string), "ifAbsent": seen == nil ? true : nil,
        ]
        writer.program.ask("values.set", fields) { [self, unowned writer] answer in
            writer.isBusy = false
            if case .success = answer { shared[index].isAcknowledged = true }
        }
    }

    private func changeOwnKey(by writer: Writer) {
        let key: String = writer.prefix + "\(ledger.number(in: 0...3))"
        let value: String? = ledger.happens(0.3) ? nil : "v\(count)"
        candidates[key, default: [nil]].append(value)
        let fields: KeyValuePairs<String, JSON?> = [
            "key": .string(key), "value": value.map(JSON.string), "mergeable": true,
        ]
        writer.program.ask(value == nil ? "values.delete" : "values.set", fields) {
            [self, unowned writer] answer in
            writer.isBusy = false
            if case .success = answer { candidates[key] = [value] }
        }
    }

    func check(_ outcome: MergeOutcomes) {
        for (key, allowed) in candidates.sorted(by: { $0.key < $1.key }) {
            ledger.require(
                allowed.contains(outcome[key]),
                .merges,
                "'\(key)' is \(outcome[key] ?? "absent"), and its only writer left \(allowed)"
            )
            ledger.require(
                !outcome.isListed(key),
                .merges,
                "'\(key)' has one writer, and conflicts"
            )
        }
        // A write that replaces another comes later in the list.
        var replaced: Set<String> = []
        for write in shared.reversed() {
            let isKept: Bool =
                outcome.has(write.value, under: write.key) || replaced.contains(write.value)
            ledger.require(
                isKept || !write.isAcknowledged,
                .merges,
                "\(write.value) under '\(write.key)' is nowhere, and nobody has replaced it"
            )
            if isKept, let earlier = write.replaces { replaced.insert(earlier) }
        }
    }
}
