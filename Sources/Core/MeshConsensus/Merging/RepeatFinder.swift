import MeshWire

/// Finds the commands that ran on both branches of a merge, which their states do not show.
///
/// A command that is pending when a room splits can run on one side, and be retried on the other.
struct RepeatFinder {
    private typealias Run = (position: Position, result: [UInt8]?)

    private let branch: Message.Branch
    private let history: SharedHistory
    /// Where the loser ran each command that it still knows of.
    private var losersRuns: [CommandKey: Run] = [:]

    init(_ branch: Message.Branch, history: SharedHistory) {
        (self.branch, self.history) = (branch, history)
        for former in branch.commands where [.applied, .joined].contains(former.outcome) {
            losersRuns[CommandKey(former.command)] = (former.position, nil)
        }
        for record in branch.origins {
            for outcome in record.outcomes {
                let key: CommandKey = CommandKey(origin: record.origin, sequence: outcome.sequence)
                losersRuns[key] = (outcome.position, outcome.result)
            }
        }
    }

    /// Returns the commands that both branches have run with the same outcome, or may have run.
    func repeats(in log: Log, of winner: Replica) -> [LosingBranch.RepeatedCommand] {
        let logged: [(Command, Position)] = log.entries.compactMap { entry in
            entry.command.map { ($0, entry.position) }
        }
        // The winner keeps the outcome of an unanswered command after it has compacted the entry.
        let answered: [(Command, Position)] = branch.commands.compactMap { former in
            winner.answer(to: CommandKey(former.command)).outcome.map {
                (former.command, $0.position)
            }
        }
        var seen: Set<CommandKey> = []
        // An earlier merge has dealt with an entry that the loser contains.
        let known: [LosingBranch.RepeatedCommand] = (logged + answered).compactMap {
            command,
            position in
            guard history.contains(position, on: .loser) == false,
                seen.insert(CommandKey(command)).inserted
            else { return nil }
            return match(command, at: position, of: winner)
        }
        return known + forgotten(by: winner).filter { !seen.contains(CommandKey($0.command)) }
    }

    /// Returns the loser's commands whose origins have told the winner that they need no answer.
    private func forgotten(by winner: Replica) -> [LosingBranch.RepeatedCommand] {
        branch.commands.filter {
            [.applied, .joined].contains($0.outcome)
                && winner.answer(to: CommandKey($0.command)) == .expired
                && history.contains($0.position, on: .winner) == false
        }
        .map { .init(command: $0.command, onWinner: nil, onLoser: $0.position, result: nil) }
    }

    private func match(
        _ command: Command,
        at position: Position,
        of winner: Replica
    ) -> LosingBranch.RepeatedCommand? {
        let key: CommandKey = CommandKey(command)
        guard let run = losersRuns[key] else {
            let record: Origins.Record? = branch.origins.first { $0.origin == key.origin }
            guard !branch.isComplete, record?.answer(key.sequence) == .expired else { return nil }
            return .init(command: command, onWinner: position, onLoser: nil, result: nil)
        }
        let result: [UInt8]? = winner.answer(to: key).outcome?.result
        guard history.contains(run.position, on: .winner) == false,
            winner.machine.isSameOutcome(of: command, run.result, result)
        else { return nil }
        return .init(
            command: command,
            onWinner: position,
            onLoser: run.position,
            result: run.result
        )
    }
}
