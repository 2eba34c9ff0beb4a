import MeshConsensus
import MeshWire

/// Plans a merge in which each write of a batch counts as a command of its own.
struct BatchMerge: MergePlanner {
    private var planner: any MergePlanner
    /// The number of parts of each of the branch's commands.
    private let counts: [Int]

    init(_ branch: LosingBranch, planner makePlanner: (LosingBranch) -> any MergePlanner) {
        let commands: [[LosingBranch.BranchCommand]] = branch.commands.map { entry in
            entry.command.parts(with: entry.result).map { command, result in
                var part: LosingBranch.BranchCommand = entry
                part.command = command
                part.result = result
                return part
            }
        }
        var split: LosingBranch = branch
        split.commands = Array(commands.joined())
        split.abandoned = branch.abandoned.flatMap(\.parts)
        counts = commands.map(\.count)
        planner = makePlanner(split)
    }

    /// A batch gets the worst outcome of its writes.
    mutating func step() -> MergePlan? {
        guard var plan = planner.step() else { return nil }
        var rest: ArraySlice<MergeOutcome> = plan.outcomes[...]
        plan.outcomes = counts.map { count in
            let own: ArraySlice<MergeOutcome> = rest.prefix(count)
            rest.removeFirst(count)
            return [.conflict, .applied].first(where: own.contains) ?? own.first ?? .applied
        }
        return plan
    }
}
