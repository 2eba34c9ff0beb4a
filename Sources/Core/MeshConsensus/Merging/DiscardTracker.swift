import MeshWire

/// Finds the commands that a process loses when it switches to another branch.
struct DiscardTracker: Sendable {
    /// What is known of the branch that replaces the local one.
    struct Branch {
        let install: Message.Install
        /// Its state, if it came as a snapshot.
        var state: Replica?
        var log: Log?
    }

    /// Commands that will run again on the new branch, with their first results unless those were trimmed.
    private var disputed: [(entry: DiscardedEntry, result: [UInt8]?)] = []

    /// Returns the commands of `log` after `fork` that are neither in `other` nor merged into it.
    mutating func discard(
        after fork: UInt64,
        of log: ReplicatedLog,
        for other: Branch
    ) -> [DiscardedEntry] {
        let entries: [Entry] = other.log?.entries ?? []
        var records: [MergeRecord] = entries.compactMap {
            if case .merge(let record) = $0.body { record } else { nil }
        }
        if let record = other.install.mergeRecord { records.append(record) }
        let kept: Set<CommandKey> = Set(entries.compactMap(\.command).map(CommandKey.init))
        var lost: [DiscardedEntry] = []
        for entry in log.chain.entries where entry.position.index > fork {
            guard let command = entry.command,
                !records.contains(where: { $0.covers(entry.position) })
            else { continue }
            let key: CommandKey = CommandKey(command)
            let discarded: DiscardedEntry = DiscardedEntry(
                position: entry.position,
                command: command,
                isCommitted: entry.position.index <= log.commit
            )
            let theirs: Origins.Answer = other.state?.answer(to: key) ?? .unknown
            let mine: [UInt8]? = log.replica.answer(to: key).outcome?.result
            if kept.contains(key) {
                if disputed.count < ConsensusLimits.disputed { disputed.append((discarded, mine)) }
            } else if theirs == .unknown
                || !log.replica.machine.isSameOutcome(of: command, mine, theirs.outcome?.result)
            {
                lost.append(discarded)
            }
        }
        return lost
    }

    /// Returns the discarded first run of a command, if its second run had another result.
    mutating func settle(
        _ command: Command,
        result: [UInt8],
        machine: any StateMachine
    ) -> DiscardedEntry? {
        let key: CommandKey = CommandKey(command)
        guard let index = disputed.firstIndex(where: { CommandKey($0.entry.command) == key }) else {
            return nil
        }
        let first: (entry: DiscardedEntry, result: [UInt8]?) = disputed.remove(at: index)
        return machine.isSameOutcome(of: command, first.result, result) ? nil : first.entry
    }
}
