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
        // Under the majority policy, an uncommitted command was never answered, and is retried.
        let last: UInt64 = log.policy.isMajority ? log.commit : log.head
        let suffix: [Entry] = log.chain.entries.filter { $0.position.index > fork }
        var lost: [DiscardedEntry] = []
        for entry in suffix where entry.position.index <= last {
            guard let command = entry.command ?? entry.confirmed,
                !records.contains(where: { $0.covers(entry.position) })
            else { continue }
            let key: CommandKey = CommandKey(command)
            var discarded: DiscardedEntry = DiscardedEntry(
                position: entry.position,
                command: command,
                isCommitted: entry.position.index <= log.commit
            )
            if entry.command != nil, command.requiresPrimary, discarded.isCommitted {
                // It takes effect at its confirmation, and is reported there if it has one.
                discarded.isCommitted = false
                if log.replica.isUnconfirmed(key.origin, key.sequence), !kept.contains(key),
                    other.state?.knows(key.origin, key.sequence) != true
                {
                    lost.append(discarded)
                }
                continue
            }
            let theirs: Origins.Answer = other.state?.answer(to: key) ?? .unknown
            let mine: [UInt8]? = log.replica.answer(to: key).outcome?.result
            // The other branch also confirms a command that was requested before the fork.
            let isShared: Bool =
                entry.command == nil && theirs == .unknown
                && !suffix.contains { $0.command.map(CommandKey.init) == key }
            if kept.contains(key) || isShared {
                if disputed.count < ConsensusLimits.disputed { disputed.append((discarded, mine)) }
            } else if theirs == .unknown || theirs == .refused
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
