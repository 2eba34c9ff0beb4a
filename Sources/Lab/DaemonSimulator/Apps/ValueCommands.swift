import Huddle
import HuddleClient
import MeshWire

/// Reads and writes the room's values as `huddle values` does, on one connection for each request.
///
/// It records every answer in a ``ValueHistory``, and passes that history's verdict to the ledger.
final class ValueCommands: Workload {
    private(set) var history: ValueHistory = ValueHistory()
    /// The machine on which a write was last requested, and when.
    private(set) var latestWrite: (machine: Machine, time: Duration)?

    private let ledger: Ledger
    private var pending: [(program: Program, then: (Program.Answer?) -> Void)] = []

    init(ledger: Ledger) { self.ledger = ledger }

    var isSettled: Bool { pending.isEmpty }

    func act(on machine: Machine) {}

    /// Ends the requests whose daemons have gone.
    func step() {
        let lost: [(Program.Answer?) -> Void] = pending.filter { $0.program.isClosed }.map(\.then)
        pending.removeAll { $0.program.isClosed }
        for then in lost { then(nil) }
    }

    func finish() {
        history.checkLinearizability()
        reportViolation()
    }

    /// Passes the key's value to `then`, or `nil` if the read fails.
    func read(_ key: String, on machine: Machine, then: @escaping (UInt64?) -> Void) {
        let start: Int = history.beginRead()
        send("values.get", ["key": .string(key)], on: machine) { [self] answer in
            let value: UInt64
            switch answer {
            case .success(let entry)?: value = Self.value(of: entry)
            case .failure(let failure)? where failure.code == "noValue": value = 0
            default: return then(nil)
            }
            history.finishRead(of: key, begunAt: start, value: value)
            reportViolation()
            then(value)
        }
    }

    /// Passes the values with a prefix to `then`, or `nil` if the read fails.
    func list(_ prefix: String, on machine: Machine, then: @escaping ([String: UInt64]?) -> Void) {
        let start: Int = history.beginRead()
        send("values.list", ["prefix": .string(prefix)], on: machine) { [self] answer in
            guard case .success(let list)? = answer else { return then(nil) }
            var values: [String: UInt64] = [:]
            for entry in list["values"]?.elements ?? [] {
                let key: String = entry["key"]?.text ?? ""
                if !key.hasPrefix(Notes.prefix) { values[key] = Self.value(of: entry) }
            }
            history.finishRead(prefix: prefix, begunAt: start, values: values)
            reportViolation()
            then(values)
        }
    }

    /// Writes the step after `previous`, and passes the new value to `then` if it is acknowledged.
    func write(
        _ key: String,
        after previous: UInt64,
        isConditional: Bool = true,
        fence: JSON? = .none,
        on machine: Machine,
        then: @escaping (UInt64?) -> Void = { _ in }
    ) {
        let write: ValueHistory.Write = history.beginWrite(
            key,
            after: previous,
            isConditional: isConditional
        )
        let fields: KeyValuePairs<String, JSON?> = [
            "key": .string(key), "value": .string("\(write.value)"), "fence": fence,
            "ifAbsent": isConditional && previous == 0 ? .bool(true) : .none,
            "expect": isConditional && previous != 0 ? .string("\(previous)") : .none,
        ]
        submit(write, as: "values.set", fields, on: machine) { then($0 ? write.value : nil) }
    }

    func delete(_ key: String, expecting value: UInt64, on machine: Machine) {
        submit(
            history.beginDeletion(key, expecting: value),
            as: "values.delete",
            ["key": .string(key), "expect": .string("\(value)")],
            on: machine
        ) { _ in }
    }

    /// A value that is no number becomes one that nobody has written.
    private static func value(of entry: JSON) -> UInt64 {
        entry["value"]?.text.flatMap { UInt64($0) } ?? .max
    }

    private func submit(
        _ write: ValueHistory.Write,
        as operation: String,
        _ fields: KeyValuePairs<String, JSON?>,
        on machine: Machine,
        then: @escaping (_ isAcknowledged: Bool) -> Void
    ) {
        latestWrite = (machine, ledger.now)
        send(operation, fields, on: machine) { [self] answer in
            let outcome: ValueHistory.Outcome =
                switch answer {
                case .success?: .acknowledged
                case .failure(let failure)? where failure.code == "conflict": .conflict
                case .failure(let failure)? where failure.mayTakeEffect != true: .refused
                default: .unknown
                }
            history.finish(write, outcome)
            reportViolation()
            then(outcome == .acknowledged)
        }
    }

    /// The answer is `nil` if the daemon is gone before it responds.
    private func send(
        _ operation: String,
        _ fields: KeyValuePairs<String, JSON?>,
        on machine: Machine,
        then: @escaping (Program.Answer?) -> Void
    ) {
        guard let program = machine.connect("values") else { return then(nil) }
        pending.append((program, then))
        program.ask(operation, fields) { [self, unowned program] answer in
            program.close()
            pending.removeAll { $0.program === program }
            then(answer)
        }
    }

    private func reportViolation() {
        ledger.require(
            history.violation == nil,
            .finality,
            history.violation.map { "\($0.detail) (\($0.rule.rawValue))" } ?? ""
        )
    }
}
