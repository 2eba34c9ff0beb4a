import MeshWire

/// Finds the commands that ran on both branches of a merge, which their states do not show.
///
/// A command that is pending when a room splits can run on one side, and be retried on the other. The side
/// that its origin has left never hears that it was answered, and so keeps its outcome when the log is long gone.
struct RepeatFinder {
    private struct Run {
        let position: Position
        var command: Command?
        var result: [UInt8]?
        let requiresPrimary: Bool
    }

    private let branch: Message.Branch
    private let history: SharedHistory

    init(_ branch: Message.Branch, history: SharedHistory) {
        self.branch = branch
        self.history = history
    }

    /// Returns the commands that both branches have run with the same outcome, or may have run.
    ///
    /// `earlier` is the winner before the view that takes the branch in, which forgets the origins that have ended.
    func repeats(
        in log: Log,
        of winner: Replica,
        earlier: Replica
    ) -> [LosingBranch.RepeatedCommand] {
        let applied: [MergedCommand] = branch.commands.filter {
            [.applied, .joined].contains($0.outcome)
        }
        let theirs: [CommandKey: Run] = runs(
            of: applied.map { ($0.command, $0.position) },
            branch.origins,
            unknownTo: .winner
        )
        let ours: [CommandKey: Run] = runs(
            of: log.entries.compactMap { entry in entry.command.map { ($0, entry.position) } },
            earlier.origins.records.filter { winner.origins.record(of: $0.origin) == nil }
                + winner.origins.records,
            unknownTo: .loser
        )
        let answered: [Origin: UInt64] = Dictionary(
            branch.origins.map { ($0.origin, $0.acknowledgedUpTo) },
            uniquingKeysWith: max
        )
        let endedOnLoser: EndedOrigins = EndedOrigins(
            among: earlier.estranged,
            buried: branch.buried,
            views: branch.views
        )
        let endedOnWinner: EndedOrigins = EndedOrigins(
            among: branch.estranged,
            buried: earlier.tombstones,
            views: earlier.lineage
        )
        // order: what a merge does with the commands does not depend on it
        return Set(ours.keys).union(theirs.keys).compactMap { key in
            let command: Command? = ours[key]?.command ?? theirs[key]?.command
            switch (ours[key], theirs[key]) {
            case (let mine?, let other?):
                let isSame: Bool? = command.map {
                    winner.machine.isSameOutcome(of: $0, other.result, mine.result)
                }
                guard isSame != false else { return nil }
            // The origin of a final command may have given up instead of running it again.
            case (let mine?, nil):
                guard !mine.requiresPrimary, !branch.isComplete,
                    key.sequence <= answered[key.origin] ?? 0
                        || endedOnLoser.contains(key.origin, after: mine.position)
                else { return nil }
            case (nil, let other?):
                guard !other.requiresPrimary,
                    winner.answer(to: key) == .expired
                        || endedOnWinner.contains(key.origin, after: other.position)
                else { return nil }
            case (nil, nil): return nil
            }
            return LosingBranch.RepeatedCommand(
                command: command,
                onWinner: ours[key]?.position,
                onLoser: theirs[key]?.position,
                results: [theirs[key]?.result, ours[key]?.result].compactMap(\.self),
                isOriginOnLoser: branch.members.contains { Origin($0.process) == key.origin }
            )
        }
    }

    /// Returns the runs that a branch remembers; an earlier merge has dealt with those that `other` contains.
    private func runs(
        of commands: [(command: Command, position: Position)],
        _ origins: [Origins.Record],
        unknownTo other: SharedHistory.Side
    ) -> [CommandKey: Run] {
        var runs: [CommandKey: Run] = [:]
        // A log can have a command twice, and then the first entry had the effect.
        for (command, position) in commands.reversed() {
            runs[CommandKey(command)] = Run(
                position: position,
                command: command,
                requiresPrimary: command.requiresPrimary
            )
        }
        for record in origins {
            for outcome in record.outcomes {
                let key: CommandKey = CommandKey(origin: record.origin, sequence: outcome.sequence)
                runs[key] = Run(
                    position: outcome.position,
                    command: runs[key]?.command,
                    result: outcome.result,
                    requiresPrimary: outcome.requiresPrimary
                )
            }
        }
        // order: each element is judged by itself
        return runs.filter { history.contains($0.value.position, on: other) == false }
    }
}

/// The origins that one branch has lost sight of, and that have ended on the other, which then forgot their answers.
struct EndedOrigins {
    private var lastViews: [Origin: Epoch] = [:]

    init(among lost: [ProcessID], buried: [UInt64], views: [LineageView]) {
        let ended: Set<UInt64> = Set(buried)
        for process in lost where ended.contains(process.tag) {
            lastViews[Origin(process)] = views.filter { $0.tags.contains(process.tag) }
                .map(\.epoch).max()
        }
    }

    /// Returns whether an origin went on to the other branch without this entry, and so never had its result.
    func contains(_ origin: Origin, after entry: Position) -> Bool {
        lastViews[origin].map { $0 > entry.epoch } == true
    }
}
