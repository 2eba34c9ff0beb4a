import MeshSimulator

/// Records what applications write and read, and checks that each answer was final.
///
/// Each write advances its key by one *step*: a seat is sold, a counter grows, or a job is queued or
/// claimed. A value is a number that names its step and its write, and zero means that there is none.
package struct ValueHistory {
    /// What the caller of a write was told.
    package enum Outcome: Sendable {
        case acknowledged
        /// Its condition did not hold.
        case conflict
        /// It failed, and the error did not say that it may take effect.
        case refused
        case unknown
    }

    package enum Rule: String, Sendable {
        case once = "no seat is sold twice, no job is claimed twice, and no increment is lost"
        case durability = "every acknowledged write lasts"
        case refusal = "a refused write never takes effect"
        case linearizability = "writes and reads that are not local are linearizable"
    }

    package struct Write: Sendable {
        package let value: UInt64
        fileprivate let key: String
        /// Its position among the operations of its key.
        fileprivate let index: Int
    }

    private struct Register {
        /// A refused write leaves `nil`.
        var operations: [Linearizability.Operation?] = []
        var acknowledged: [(value: UInt64, time: Int)] = []
        var refused: Set<UInt64> = []
        var seen: Set<UInt64> = []
        var mayBeDeleted: Bool = false
    }

    private static let stepSize: UInt64 = 1_000_000

    /// The first breach of a rule.
    package private(set) var violation: (rule: Rule, detail: String)?

    private var registers: [String: Register] = [:]
    private var time: Int = 0
    private var writeCount: UInt64 = 0

    package init() {}

    package static func step(of value: UInt64) -> UInt64 { value / stepSize }

    /// Counts the acknowledged writes, other than deletions, of the keys with a prefix.
    package func acknowledgedCount(prefix: String = "") -> Int {
        registers.reduce(0) { $0 + ($1.key.hasPrefix(prefix) ? $1.value.acknowledged.count : 0) }
    }

    // MARK: Writes

    /// Begins the write of the step after `previous`; if it `isConditional`, the key must have that value.
    package mutating func beginWrite(
        _ key: String,
        after previous: UInt64,
        isConditional: Bool
    ) -> Write {
        writeCount += 1
        precondition(writeCount < Self.stepSize, "each write has a value of its own")
        let value: UInt64 = (Self.step(of: previous) + 1) * Self.stepSize + writeCount
        return begin(
            isConditional ? .compareAndSet(expected: previous, value) : .write(value),
            of: key,
            value: value
        )
    }

    package mutating func beginDeletion(_ key: String, expecting value: UInt64) -> Write {
        registers[key, default: Register()].mayBeDeleted = true
        return begin(.compareAndSet(expected: value, 0), of: key, value: 0)
    }

    package mutating func finish(_ write: Write, _ outcome: Outcome) {
        let now: Int = tick()
        switch outcome {
        case .unknown: break
        case .acknowledged:
            registers[write.key]?.operations[write.index]?.returned = now
            if write.value != 0 { noteAcknowledgment(of: write, at: now) }
        case .conflict:
            registers[write.key]?.operations[write.index]?.returned = now
            registers[write.key]?.operations[write.index]?.outcome = .refused
            noteRefusal(of: write)
        case .refused:
            registers[write.key]?.operations[write.index] = nil
            noteRefusal(of: write)
        }
    }

    // MARK: Reads

    /// Returns the time to pass to `finishRead`.
    package mutating func beginRead() -> Int { tick() }

    package mutating func finishRead(of key: String, begunAt start: Int, value: UInt64) {
        let read: Linearizability.Operation = Linearizability.Operation(
            .read,
            .held(value),
            called: start,
            returned: tick()
        )
        registers[key, default: Register()].operations.append(read)
        registers[key]?.seen.insert(value)
        guard let register = registers[key] else { return }
        if register.refused.contains(value) {
            report(.refusal, "\(key) is \(value), although that write was refused")
        }
        guard value != 0 || !register.mayBeDeleted else { return }
        for earlier in register.acknowledged where earlier.time < start && earlier.value != value {
            guard Self.step(of: value) <= Self.step(of: earlier.value) else { continue }
            report(.durability, "\(key) is \(value) after \(earlier.value) was acknowledged")
        }
    }

    /// Records a read of all keys with a prefix, including those that `values` lacks.
    package mutating func finishRead(prefix: String, begunAt start: Int, values: [String: UInt64]) {
        for key in Set(registers.keys).union(values.keys).sorted() where key.hasPrefix(prefix) {
            finishRead(of: key, begunAt: start, value: values[key] ?? 0)
        }
    }

    /// Searches for an order of each key's operations that explains all their answers.
    package mutating func checkLinearizability() {
        for (key, register) in registers.sorted(by: { $0.key < $1.key }) {
            let history: [Linearizability.Operation] = Linearizability.relevant(
                register.operations.compactMap(\.self)
            )
            switch Linearizability.search(history) {
            case .linearizable: break
            case .undecided: report(.linearizability, "the history of \(key) is too long to check")
            case .broken(_, let index):
                let earlier: [Linearizability.Operation] = history.filter {
                    $0.called < history[index].returned ?? .max
                }
                report(
                    .linearizability,
                    "no order explains \(history[index]) of \(key), among \(Array(earlier.suffix(6)))"
                )
            }
        }
    }

    // MARK: Private

    /// The search may leave out an operation that never returns, so a write counts as done from the start.
    private mutating func begin(
        _ action: Linearizability.Action,
        of key: String,
        value: UInt64
    ) -> Write {
        let index: Int = registers[key]?.operations.count ?? 0
        let call: Linearizability.Operation = Linearizability.Operation(
            action,
            .done,
            called: tick(),
            returned: nil
        )
        registers[key, default: Register()].operations.append(call)
        return Write(value: value, key: key, index: index)
    }

    private mutating func noteAcknowledgment(of write: Write, at now: Int) {
        let step: UInt64 = Self.step(of: write.value)
        for other in registers[write.key]?.acknowledged ?? []
        where Self.step(of: other.value) == step {
            report(
                .once,
                "step \(step) of \(write.key) was acknowledged as \(other.value) and as \(write.value)"
            )
        }
        registers[write.key]?.acknowledged.append((write.value, now))
    }

    private mutating func noteRefusal(of write: Write) {
        guard write.value != 0 else { return }
        registers[write.key]?.refused.insert(write.value)
        if registers[write.key]?.seen.contains(write.value) == true {
            report(.refusal, "\(write.key) was \(write.value), and then that write was refused")
        }
    }

    private mutating func report(_ rule: Rule, _ detail: String) {
        if violation == nil { violation = (rule, detail) }
    }

    private mutating func tick() -> Int {
        time += 1
        return time
    }
}
