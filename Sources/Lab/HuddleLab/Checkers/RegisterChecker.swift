import Huddle
import HuddleClient
import MeshSimulator

/// Judges the operations on one register, which begins as `null`, with the simulator's search.
struct RegisterChecker {
    private typealias Step = Linearizability.Operation

    private static let witnessLimit: Int = 12
    /// The most searches that are spent on making a witness smaller.
    private static let shrinkLimit: Int = 400

    /// Without those that certainly had no effect and tell nothing.
    private let operations: [ClientOperation]
    /// The same for the search, with a number for each value.
    private let steps: [Step]

    init(_ all: [ClientOperation]) {
        operations = all.filter {
            $0.outcome == .ok || $0.outcome == .unknown && $0.function != "read"
        }
        var numbers: [JSON: UInt64] = [.null: 0]
        func number(of value: JSON) -> UInt64 {
            if numbers[value] == nil { numbers[value] = UInt64(numbers.count) }
            return numbers[value] ?? 0
        }
        steps = operations.map { operation in
            let pair: [JSON] = operation.value.elements ?? []
            let action: Linearizability.Action =
                switch operation.function {
                case "read": .read
                case "write": .write(number(of: operation.value))
                default: .compareAndSet(expected: number(of: pair[0]), number(of: pair[1]))
                }
            var step: Step = Step(
                action,
                action == .read
                    ? .held(number(of: operation.value))
                    : operation.outcome == .ok ? .done : .unknown,
                called: Int(operation.invocation.earliest * 1e6),
                returned: operation.completion.map { Int($0.time * 1e6) }
            )
            step.client = operation.client
            return step
        }
    }

    /// `nil` if nothing was observed, or nothing was written.
    var judgment: Judgment? {
        let key: String =
            operations.first.flatMap {
                $0.key == .null ? nil : " of the key \($0.key.description.prefix(60))"
            } ?? ""
        switch search(steps, limit: 4_000_000) {
        case .linearizable:
            let done: [Step] = steps.filter { $0.returned != nil }
            guard done.contains(where: { $0.observed != nil }),
                done.contains(where: { $0.written != nil })
            else { return nil }
            return Judgment(verdict: .passed, summary: "an order explains all results")
        case .undecided:
            return Judgment(
                verdict: .invalid,
                summary:
                    "too many operations\(key) overlap to find their order; write each value only once, or use more keys"
            )
        case .broken:
            let core: [Int] = contradiction
            let rest: String =
                core.count > Self.witnessLimit
                ? " and \(core.count - Self.witnessLimit) earlier" : ""
            return Judgment(
                verdict: .failed,
                summary: "no order of these\(rest) operations\(key) explains their results",
                witness: core.suffix(Self.witnessLimit).map { operations[$0] }
            )
        }
    }

    private func search(_ history: [Step], limit: Int) -> Linearizability.Verdict {
        Linearizability.search(Linearizability.relevant(history), limit: limit + 20 * history.count)
    }

    /// A few operations that contradict each other, with the writes that they saw.
    private var contradiction: [Int] {
        let core: [Int] = shrink(Array(steps.indices)) {
            history(of: $0, beside: writers(seenBy: $0))
        }
        let seen: [Int] = writers(seenBy: core)
        let sources: [Int] = core.compactMap { index in
            let own: [Int] = seen.filter { steps[$0].written == steps[index].observed }
            return own.last { !operations[index].precedes(operations[$0]) } ?? own.first
        }
        // Where values repeat, an earlier write of a seen value may be part of the contradiction too.
        let others: [Int] = shrink(seen) { history(of: core, beside: sources + $0) }
        return Set(core + sources + others).sorted()
    }

    /// Removes ever smaller parts of a list for as long as the history that it stands for is not linearizable.
    private func shrink(_ all: [Int], history: ([Int]) -> [Step]) -> [Int] {
        var kept: [Int] = all
        var budget: Int = Self.shrinkLimit
        var width: Int = 2 * kept.count
        repeat {
            width = (width + 1) / 2
            var start: Int = 0
            while start < kept.count, budget > 0 {
                let rest: [Int] = Array(kept[..<start] + kept.dropFirst(start + width))
                budget -= 1
                if case .broken = search(history(rest), limit: 100_000) {
                    kept = rest
                } else {
                    start += width
                }
            }
        } while width > 1
        return kept
    }

    /// Returns every other operation that writes a value which one of these saw.
    private func writers(seenBy kept: [Int]) -> [Int] {
        let own: Set<Int> = Set(kept)
        let seen: Set<UInt64> = Set(kept.compactMap { steps[$0].observed })
        return steps.indices.filter {
            !own.contains($0) && steps[$0].written.map(seen.contains) == true
        }
    }

    /// Returns some operations, and some writers without their conditions.
    ///
    /// With all writers of the values that were seen, the result is linearizable whenever the whole history is.
    private func history(of kept: [Int], beside writers: [Int]) -> [Step] {
        let own: Set<Int> = Set(kept)
        return own.union(writers).sorted().map { index in
            var step: Step = steps[index]
            if !own.contains(index), let value = step.written { step.action = .write(value) }
            return step
        }
    }
}

extension Linearizability.Operation {
    /// The value that the register had, if the operation took effect.
    fileprivate var observed: UInt64? {
        switch (action, outcome) {
        case (_, .held(let value)), (.compareAndSet(let value, _), _): value
        default: nil
        }
    }

    fileprivate var written: UInt64? {
        switch action {
        case .write(let value), .compareAndSet(_, let value): value
        case .read, .add: nil
        }
    }
}
