import MeshWire

/// A schedule of faults under which a test fails; its description is Swift code that replays it.
public struct FailingSchedule: Error, CustomStringConvertible {
    /// The seed from which the schedule was drawn.
    public let seed: UInt64
    /// The faults that remain after shrinking.
    public private(set) var schedule: [ScheduledFault]
    /// What the test threw under these faults.
    public private(set) var error: any Error

    /// The error, the seed and the schedule.
    public var description: String {
        let lines: [String] = schedule.map { "    \($0.sourceCode),\n" }
        return "\(error)\nTo replay this failure:\nlet seed: UInt64 = \(seed)\n"
            + "let schedule: [ScheduledFault] = [\n\(lines.joined())]"
    }

    /// Simplifies the schedule for as long as the test still fails.
    fileprivate mutating func shrink(_ test: ([ScheduledFault]) async throws -> Void) async {
        var candidates: ArraySlice<[ScheduledFault]> = simplerSchedules[...]
        while let candidate = candidates.popFirst(), !Task.isCancelled {
            do {
                try await test(candidate)
            } catch let other where type(of: other) == type(of: error) {
                schedule = candidate
                error = other
                candidates = simplerSchedules[...]
            } catch {
                // Another type of error is another failure, and would hide this one.
            }
        }
    }

    private var simplerSchedules: [[ScheduledFault]] {
        func replacing(_ index: Int, with faults: [ScheduledFault]) -> [ScheduledFault] {
            var copy: [ScheduledFault] = schedule
            copy.replaceSubrange(index...index, with: faults)
            return copy
        }
        return schedule.indices.map { replacing($0, with: []) }
            + schedule.indices.flatMap { index in
                schedule[index].milderFaults.map { replacing(index, with: [$0]) }
            }
    }
}

extension RandomFaults {
    /// Runs a test with the schedule of a seed, and shrinks that schedule if the test throws.
    ///
    /// `test` must create its own ``Simulation`` from the same seed, because it is called many times.
    public func check(
        seed: UInt64,
        nodeCount: Int,
        within window: Duration,
        _ test: ([ScheduledFault]) async throws -> Void
    ) async throws(FailingSchedule) {
        let drawn: [ScheduledFault] = schedule(seed: seed, nodeCount: nodeCount, within: window)
        do {
            try await test(drawn)
        } catch {
            var failure = FailingSchedule(seed: seed, schedule: drawn, error: error)
            await failure.shrink(test)
            throw failure
        }
    }
}

extension ScheduledFault {
    /// The same fault with one node fewer, or half as long.
    fileprivate var milderFaults: [ScheduledFault] {
        func copy(_ length: Duration, _ nodes: [Int]) -> ScheduledFault {
            ScheduledFault(
                kind: kind,
                start: start,
                length: length,
                nodes: nodes,
                lossPercent: lossPercent,
                delay: delay
            )
        }
        let narrower: [ScheduledFault] =
            nodes.count > 1 ? nodes.map { node in copy(length, nodes.filter { $0 != node }) } : []
        let half: Int = Int(length.milliseconds) / 2
        return narrower + (half >= 100 ? [copy(.milliseconds(half), nodes)] : [])
    }

    fileprivate var sourceCode: String {
        func code(_ duration: Duration) -> String {
            ".milliseconds(\(Int(duration.milliseconds.rounded())))"
        }
        let name: String = kind == .powerCut ? "powerCut" : kind.description
        let detail: String =
            lossPercent.map { ", lossPercent: \($0)" } ?? delay.map { ", delay: \(code($0))" } ?? ""
        return
            ".init(kind: .\(name), start: \(code(start)), length: \(code(length)), nodes: \(nodes)\(detail))"
    }
}
