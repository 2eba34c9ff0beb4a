import MeshWire

// A command that is pending when a room splits can run on both branches, and their states do not show that.
extension HandedBranch {
    /// Returns the commands of this branch that the winner's log has too, with the same outcome.
    func commands(
        repeatedIn log: Log,
        of ours: Replica,
        history: Lineage
    ) -> [LosingBranch.RepeatedCommand] {
        var theirs: [CommandKey: (position: Position, result: [UInt8]?)] = [:]
        for former in branch.commands where [.applied, .joined].contains(former.outcome) {
            theirs[CommandKey(former.command)] = (former.position, nil)
        }
        for record in branch.origins {
            for outcome in record.outcomes where !outcome.isRefused {
                let key: CommandKey = CommandKey(origin: record.origin, sequence: outcome.sequence)
                theirs[key] = (outcome.position, outcome.result)
            }
        }
        let loser: Lineage = self.history.filled(from: history)
        return log.entries.compactMap { entry in
            // An earlier merge has dealt with an entry that the loser contains.
            guard let command = entry.command, !command.requiresPrimary,
                !loser.covers(entry.position), !loser.mayHaveForgotten(entry.position.epoch)
            else { return nil }
            let key: CommandKey = CommandKey(command)
            guard let (position, result) = theirs.removeValue(forKey: key) else {
                let record: Origins.Record? = branch.origins.first { $0.origin == key.origin }
                guard !branch.isComplete, record?.answer(key.sequence) == .expired else {
                    return nil
                }
                return .init(command: command, onWinner: entry.position, onLoser: nil, result: nil)
            }
            guard !history.covers(position), !history.mayHaveForgotten(position.epoch),
                ours.machine.isSameOutcome(
                    of: command,
                    result,
                    ours.answer(to: key).outcome?.result
                )
            else { return nil }
            return .init(
                command: command,
                onWinner: entry.position,
                onLoser: position,
                result: result
            )
        }
    }
}
