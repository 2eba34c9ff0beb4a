import MeshWire

/// Identifies a command across its retries.
struct CommandKey: Hashable, Sendable {
    let origin: Origin
    var sequence: UInt64
}

extension CommandKey {
    init(_ command: Command) { self.init(origin: command.origin, sequence: command.sequence) }

    /// Leaves the node's key out, because an incarnation is random and much shorter.
    func hash(into hasher: inout Hasher) { hasher.combine(origin.incarnation &+ sequence) }
}

/// Appends each command to a leader's log once and in its origin's order, and answers other members.
struct Sequencer: Sendable {
    /// What became of a command.
    enum Decision {
        /// It is in the log already, or its origin will retry.
        case pending
        /// It had been applied, and its answer may be due.
        case applied
        case appended(Position)
        case refused(Message.Reply.Status)
    }

    /// An answer that is owed once the log is committed up to `index`.
    private struct Waiter: Sendable {
        let key: CommandKey
        let index: UInt64
        let process: ProcessID
        let level: WriteLevel
    }

    private struct PaceKey: Hashable, Sendable {
        let node: NodeID
        let pace: RateLimit
    }

    /// The commands that are in the log and not applied; each followed its origin's `floor` without a gap.
    private var sequenced: [CommandKey: (index: UInt64, floor: UInt64)] = [:]
    /// The commands that overtook an earlier one of their origin.
    private var held: [CommandKey: Command] = [:]
    /// The highest sequence number of each origin's final commands that this leader has logged.
    private var newestFinal: [Origin: UInt64] = [:]
    /// The buckets for the types of commands that have a rate limit of their own.
    private var paced: [PaceKey: TokenBucket] = [:]
    private var budget: CommandBudget = CommandBudget()
    private var waiters: [Waiter] = []

    var summary: String {
        "sequenced \(sequenced.count) held \(held.count) waiters \(waiters.count)"
    }

    func contains(_ key: CommandKey) -> Bool { sequenced[key] != nil }

    mutating func didApply(_ entry: Entry) {
        if let command = entry.command { sequenced[CommandKey(command)] = nil }
    }

    /// Removes and returns the held command that follows one that is in the log.
    mutating func takeHeld(after key: CommandKey, _ context: Context) -> Command? {
        guard !held.isEmpty, key.sequence < .max, isKnown(key, context) else { return nil }
        return held.removeValue(forKey: CommandKey(origin: key.origin, sequence: key.sequence + 1))
    }

    /// Decides on a command of `process`, or of this process if that is `nil`.
    ///
    /// `floor` is the origin's oldest unanswered sequence number. `isSubmitted` tells which of this
    /// process's numbers are in use.
    mutating func order(
        _ command: Command,
        floor: UInt64,
        of process: ProcessID?,
        isAdmitting: Bool,
        isSubmitted: (UInt64) -> Bool,
        _ context: inout Context
    ) -> Decision {
        let key: CommandKey = CommandKey(command)
        // Another side can neither log such a command, nor tell whether its result will last.
        guard !command.requiresPrimary || context.isPrimary else { return .pending }
        switch context.log.replica.answer(to: key) {
        case .expired: return .refused(.expired)
        case .done(let outcome):
            owe(command, to: process, at: context.log.replica.index(of: outcome))
            return process == nil ? .pending : .applied
        case .unknown: break
        }
        if let index = sequenced[key]?.index { return owe(command, to: process, at: index) }
        guard isAdmitting else { return .pending }
        guard !isAbandoned(command, context) else { return .refused(.expired) }
        if let status = refusal(of: command, context) { return .refused(status) }
        guard key.sequence >= floor, key.sequence - floor <= ConsensusLimits.pending else {
            return .pending
        }
        let previous: CommandKey = CommandKey(origin: key.origin, sequence: key.sequence &- 1)
        let isContiguous: Bool = sequenced[previous].map { $0.floor <= floor } ?? false
        let hasGap: Bool = ((isContiguous ? key.sequence : floor)..<key.sequence).contains {
            !isKnown(CommandKey(origin: key.origin, sequence: $0), context)
                && (process != nil || isSubmitted($0))
        }
        guard !hasGap else {
            let fits: Bool = command.payload.count <= Limits.commandBytes
            if process != nil, fits, held.count < ConsensusLimits.uncommitted {
                held[key] = command
            }
            return .pending
        }
        return append(command, floor: floor, of: process, &context)
    }

    /// Answers the commands that are committed; `heldByAll` is the last entry that all members hold.
    mutating func answerWaiters(heldByAll: UInt64, _ context: inout Context) {
        waiters.removeAll { waiter in
            guard waiter.index <= context.log.commit else { return false }
            let outcome: Origins.Outcome? = context.log.replica.answer(to: waiter.key).outcome
            if let outcome, waiter.level == .all, context.log.replica.index(of: outcome) > heldByAll
            {
                return false
            }
            let status: Message.Reply.Status =
                outcome != nil ? .done : .expired
            let (process, sequence): (ProcessID, UInt64) = (waiter.process, waiter.key.sequence)
            Self.reply(status, to: process, sequence: sequence, outcome: outcome, &context)
            return true
        }
    }

    static func reply(
        _ status: Message.Reply.Status,
        to process: ProcessID,
        sequence: UInt64,
        outcome: Origins.Outcome? = nil,
        _ context: inout Context
    ) {
        let reply: Message.Reply = Message.Reply(
            sequence: sequence,
            status: status,
            position: outcome?.position ?? .zero,
            isPrimary: context.isPrimary,
            result: outcome?.result ?? []
        )
        context.send(.reply(reply), to: process)
    }

    private mutating func append(
        _ command: Command,
        floor: UInt64,
        of process: ProcessID?,
        _ context: inout Context
    ) -> Decision {
        let (node, now): (NodeID, Instant) = (command.origin.nodeID, context.now)
        let pace: PaceKey? = context.configuration.paces[command.type].map {
            PaceKey(node: node, pace: $0)
        }
        guard pace.map({ allows($0, now: now) }) ?? true, budget.allows(node, now: now) else {
            return .refused(.busy)
        }
        guard
            process == nil && !context.configuration.verifiesOwnCommands
                || context.log.verifier.isGenuine(command)
        else {
            context.statistics.badSignatures += 1
            return .refused(.badSignature)
        }
        if let pace {
            if paced.count >= 4 * Limits.members {
                // order: each element is judged by itself
                paced = paced.filter { !$0.value.isFull(now: now) }
            }
            paced[pace, default: TokenBucket(pace.pace)].charge(now: now)
        }
        budget.charge(command, now: now)
        let position: Position = context.log.sequence(.command(command))
        sequenced[CommandKey(command)] = (position.index, floor)
        if command.requiresPrimary { newestFinal[command.origin] = command.sequence }
        assert(sequenced.count <= ConsensusLimits.uncommitted)
        guard let process, command.isAnsweredWhenSequenced else {
            owe(command, to: process, at: position.index)
            return .appended(position)
        }
        let outcome: Origins.Outcome = Origins.Outcome(sequence: 0, position: position, result: [])
        Self.reply(.done, to: process, sequence: command.sequence, outcome: outcome, &context)
        return .appended(position)
    }

    /// Returns whether a pace allows a command; half of its burst is forgiven, because packets bunch up.
    private func allows(_ key: PaceKey, now: Instant) -> Bool {
        paced[key].map { $0.delay(now: now) <= key.pace.fillTime / 2 } ?? true
    }

    private func refusal(of command: Command, _ context: Context) -> Message.Reply.Status? {
        if command.level == .durable, context.view?.isDurable == false { return .noStore }
        return sequenced.count < ConsensusLimits.uncommitted ? nil : .busy
    }

    /// Returns whether the log has a later final command of the same origin than this final one.
    ///
    /// Final commands never overtake each other, so the origin has given this one up. A delayed copy
    /// of it must not undo the later one.
    private func isAbandoned(_ command: Command, _ context: Context) -> Bool {
        guard command.requiresPrimary else { return false }
        let newest: UInt64? =
            newestFinal[command.origin]
            ?? context.log.replica.origins.record(of: command.origin)?.outcomes
            .last(where: \.requiresPrimary)?.sequence
        return newest ?? 0 > command.sequence
    }

    private func isKnown(_ key: CommandKey, _ context: Context) -> Bool {
        contains(key) || context.log.replica.answer(to: key) != .unknown
    }

    @discardableResult private mutating func owe(
        _ command: Command,
        to process: ProcessID?,
        at index: UInt64
    ) -> Decision {
        let key: CommandKey = CommandKey(command)
        if let process, waiters.count < ConsensusLimits.waiters,
            !waiters.contains(where: { $0.key == key })
        {
            waiters.append(Waiter(key: key, index: index, process: process, level: command.level))
        }
        return .pending
    }
}

extension Command { var isAnsweredWhenSequenced: Bool { level == .sequenced && !requiresPrimary } }

extension Origins.Answer {
    var outcome: Origins.Outcome? { if case .done(let outcome) = self { outcome } else { nil } }
}

extension Replica {
    func answer(to key: CommandKey) -> Origins.Answer { origins.answer(key.origin, key.sequence) }

    /// Returns an index up to which the log contains a result; one of a merged branch may lie beyond its end.
    func index(of outcome: Origins.Outcome) -> UInt64 { min(outcome.position.index, applied.index) }
}
