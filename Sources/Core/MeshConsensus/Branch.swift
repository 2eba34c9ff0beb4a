import MeshWire

/// A branch that was handed over, with its states read: what the winner's leader merges.
struct HandedBranch: Sendable {
    var branch: Message.Branch
    var state: any StateMachine
    var base: (any StateMachine)?
    /// Whether the branch may have answered final commands that the winner lacks.
    var hasRivalPrimary: Bool = true

    /// Reads the states of a branch.
    init(_ branch: Message.Branch, pristine: any StateMachine, pages: PageLookup) throws(WireError)
    {
        self.branch = branch
        state = pristine
        try state.restore(from: branch.state.raw, pages: pages)
        guard let bytes = branch.base?.bytes else { return }
        base = pristine
        try base?.restore(from: bytes.raw, pages: pages)
    }

    var pages: PageSet { PageSet(state.pages + (base?.pages ?? [])) }

    /// Its whole history.
    var history: Lineage { Lineage(views: branch.views, head: branch.head.index) }

    var memory: BranchMemory {
        BranchMemory(
            history: history,
            absences: branch.absences,
            members: branch.members.map(\.process.nodeID)
        )
    }
}

/// Computes the branch that a losing leader hands over, and the merge entry that the winner makes of it.
struct BranchMerger {
    private let source: ReplicatedLog

    init(_ source: ReplicatedLog) { self.source = source }

    private var log: Log { source.chain }
    private var replica: Replica { source.replica }

    /// The history of my log to its end, what is not committed included.
    func history(with flushed: Log? = nil) -> Lineage {
        var views = replica.lineage
        var present = replica.view?.epoch
        func take(_ entry: Entry) {
            switch entry.body {
            case .view(let next):
                if let old = present, let place = views.lastIndex(where: { $0.epoch == old }) {
                    views[place].until = entry.position.index - 1
                }
                views.append(LineageView(next, entry: entry))
                present = next.epoch
            case .merge(let record):
                for view in record.views where !views.contains(where: { $0.epoch == view.epoch }) {
                    views.append(view)
                }
            case .command, .noop, .page: break
            }
        }
        var index = replica.applied.index + 1
        while index <= log.head, let entry = log[index] {
            take(entry)
            index += 1
        }
        for entry in flushed?.entries ?? [] { take(entry) }
        return Lineage(views: views, head: max(log.head, flushed?.head ?? 0))
    }

    /// Returns whether a branch with this history would have to fetch much, or send much to get it merged.
    func isLarge(for other: Lineage) -> Bool {
        let limit: Int = source.retention.bulkBytes
        var byteCount: Int = 0
        for entry in log.entries.reversed() where byteCount <= limit {
            guard !other.covers(entry.position) else { break }
            byteCount += entry.bytes.count
        }
        return byteCount > limit || replica.machine.transferBytes > limit
    }

    func checkpoint(atForkWith other: Lineage) -> Replica? {
        let own: Lineage = Lineage(views: replica.lineage, head: log.head)
        guard case .at(let position) = Fork(own, other) else { return nil }
        return source.checkpoints.first { $0.applied == position && $0.isBase(of: own, and: other) }
    }

    /// Returns my branch, or `nil` until all of it is applied; a draft is the applied part, without its commands.
    ///
    /// With `omitsLargeBase`, the winner has said that it has the state at the fork.
    func handover(
        to offered: Lineage,
        nonce: UInt64,
        echoed: UInt64,
        isDraft: Bool = false,
        omitsLargeBase: Bool = false
    ) -> Message.Branch? {
        let head: Position = replica.applied
        guard let view = source.view, head.epoch == view.epoch, isDraft || head.index == log.head
        else { return nil }
        var mine = Lineage(views: replica.lineage, head: head.index)
        let theirs: Lineage = offered.filled(from: mine)
        for place in mine.views.indices where mine.views[place].epoch == view.epoch {
            mine.views[place].until = head.index
        }
        let origins = bounded(replica.origins.records.filter { !theirs.covers($0.touched) })
        let (commands, isWhole) = isDraft ? ([], false) : commands { !theirs.covers($0) }
        let isReached = log.base == .zero || theirs.covers(log.base)
        let state = replica.machine.snapshot()
        var base: Message.Branch.State?
        var pages: [any Page] = replica.machine.pages
        if let checkpoint = checkpoint(atForkWith: offered),
            !omitsLargeBase || checkpoint.machine.transferBytes <= source.retention.bulkBytes
        {
            let bytes = checkpoint.machine.snapshot()
            if bytes.count + state.count <= Self.handedStateBytes {
                base = .init(position: checkpoint.applied, bytes: bytes)
                pages += checkpoint.machine.pages
            }
        }
        return Message.Branch(
            nonce: nonce,
            echoed: echoed,
            epoch: view.epoch,
            head: head,
            members: view.members,
            views: mine.views,
            buried: replica.tombstones,
            estranged: replica.estranged,
            origins: origins,
            commands: commands,
            isComplete: isWhole && isReached,
            base: base,
            state: state,
            absences: replica.absences,
            pages: PageSet(pages)
        )
    }

    /// The commands of my history at the positions that are asked for, in order.
    ///
    /// Beyond the bound the oldest are left out: the states tell what they did, not who did it.
    private func commands(
        where isWanted: (Position) -> Bool
    ) -> (commands: [MergedCommand], isWhole: Bool) {
        var newestFirst: [MergedCommand] = []
        var isWhole = true
        func add(_ command: MergedCommand) {
            if isWanted(command.position) { newestFirst.append(command) }
        }
        for entry in log.entries.reversed() where isWanted(entry.position) {
            switch entry.body {
            case .command(let command):
                add(.init(position: entry.position, command: command, outcome: .applied))
            case .merge(let record):
                isWhole = isWhole && record.isComplete && record.omitted.isEmpty
                for command in record.commands.reversed() { add(command) }
            case .view, .noop, .page: break
            }
        }
        // Several merge entries can list one command; the oldest has the outcome that took effect.
        var positions: Set<Position> = []
        let all: [MergedCommand] = newestFirst.reversed().filter {
            positions.insert($0.position).inserted
        }
        let kept: Int = countFitting(all.reversed())
        // The winner needs the commands that were in flight at the split to undo the final ones among them.
        let first: ArraySlice<MergedCommand> = all.dropLast(kept).prefix {
            $0.position.epoch == all[0].position.epoch
        }
        let needed: Int = first.lastIndex(where: \.command.requiresPrimary).map { $0 + 1 } ?? 0
        let inFlight: [MergedCommand] = Array(all.prefix(countFitting(all.prefix(needed))))
        return (inFlight + all.suffix(kept), isWhole && kept == all.count)
    }

    /// Returns how many of the first commands are within the bound of a branch.
    private func countFitting(_ commands: some Collection<MergedCommand>) -> Int {
        var bytes: Int = 0
        return commands.prefix(source.retention.mergedCommands).prefix {
            bytes += $0.command.byteCount
            return bytes <= Self.handedCommandBytes
        }.count
    }

    /// The loser takes no writes while these travel.
    private static let handedCommandBytes = 256 << 10
    /// What fits a message of 16 MiB besides commands and results.
    private static let handedStateBytes = 10 << 20

    /// Drops the oldest results beyond the bound; a retry of theirs is told that it is too late.
    private func bounded(_ records: [Origins.Record]) -> [Origins.Record] {
        var left = ConsensusLimits.mergedResultBytes
        return records.map { record in
            var record = record
            var kept: [Origins.Outcome] = []
            for outcome in record.outcomes.reversed() {
                left -= outcome.result.count + 40
                guard left > 0 else { break }
                kept.append(outcome)
            }
            if kept.count < record.outcomes.count {
                let dropped = record.outcomes[record.outcomes.count - kept.count - 1]
                record.acknowledgedUpTo = max(record.acknowledgedUpTo, dropped.sequence)
            }
            record.outcomes = kept.reversed()
            return record
        }
    }

    /// Begins the merge entry of a branch; my log ends with the entry of the view that takes it in.
    func merge(_ handed: HandedBranch) -> MergeJob {
        var ours = replica
        var verifier: CommandVerifier = source.verifier
        while ours.applied.index < log.head, let entry = log[ours.applied.index + 1] {
            _ = ours.apply(entry, within: source.retention) { verifier.isGenuine($0) }
        }
        var branch: Message.Branch = handed.branch
        var abandoned: [MergedCommand] = []
        if !handed.hasRivalPrimary { abandoned = branch.removeFinalCommands() }
        let listed: Lineage = Lineage(views: ours.lineage, head: log.head)
        let shared: SharedHistory = SharedHistory(winner: memory(listed), loser: handed.memory)
        let history: Lineage = listed.filled(from: handed.history)
        let base: (any StateMachine)? = shared.fork.flatMap {
            state(at: $0, of: listed, or: handed)
        }
        var fates: [MergedCommand] = []
        var planned: [(place: Int, command: LosingBranch.BranchCommand)] = []
        for former in branch.commands where !history.covers(former.position) {
            let command = former.command
            var theirs: [UInt8]?
            let record = branch.origins.first { $0.origin == command.origin }
            let answer = record?.answer(command.sequence) ?? .unknown
            if case .done(let outcome) = answer { theirs = outcome.result }
            var fate = former
            func compare(_ result: [UInt8]?) {
                let isSame =
                    ours.machine.isSameOutcome(of: command, theirs, result)
                fate.outcome = isSame ? .duplicate : .conflict
            }
            switch ours.origins.answer(command.origin, command.sequence) {
            case .done(let outcome): compare(outcome.result)
            case .expired: compare(nil)
            case .unknown:
                // What had no effect there has none here.
                guard former.outcome == .applied || former.outcome == .joined else { break }
                let open = LosingBranch.BranchCommand(
                    position: former.position,
                    command: command,
                    result: theirs
                )
                planned.append((fates.count, open))
            }
            fates.append(fate)
        }
        let buried = branch.buried.filter { !ours.isBuried($0) }
        let planner: any MergePlanner = ours.machine.planner(
            for: LosingBranch(
                base: base,
                state: handed.state,
                members: branch.members.map(\.process),
                buried: buried,
                commands: planned.map(\.command),
                repeated: RepeatFinder(branch, history: shared).repeats(
                    in: log,
                    of: ours,
                    earlier: replica
                ),
                history: shared,
                epoch: branch.epoch,
                winners: (replica.view?.members ?? []).map(\.process),
                hasRivalPrimary: handed.hasRivalPrimary,
                abandoned: abandoned.filter { !history.covers($0.position) }.map(\.command)
            )
        )
        let taken: [LineageView] = branch.views.filter {
            !history.covers(Position(epoch: $0.epoch, index: $0.until))
        }
        var absences: Absences = absences(of: branch, entering: ours)
        for epoch in shared.regained(adding: taken, to: listed, from: handed.history) {
            absences.forget(through: epoch.counter)
        }
        let record = MergeRecord(
            winner: source.epoch,
            loser: branch.epoch,
            fork: shared.fork ?? .zero,
            head: branch.head,
            views: taken,
            buried: buried,
            estranged: branch.estranged,
            origins: branch.origins.filter { ours.origins.record(of: $0.origin) != $0 },
            commands: fates,
            isComplete: branch.isComplete,
            patch: [],
            absences: absences
        )
        return MergeJob(record, planned: planned.map(\.place), planner: planner)
    }

    /// Returns the state at the fork, if either side has kept it and it has all that the two share.
    private func state(
        at fork: Position,
        of own: Lineage,
        or handed: HandedBranch
    ) -> (any StateMachine)? {
        guard fork != .zero else { return source.pristine }
        guard let checkpoint = source.checkpoints.first(where: { $0.applied == fork }) else {
            return handed.branch.base?.position == fork ? handed.base : nil
        }
        return checkpoint.isBase(of: own, and: handed.history) ? checkpoint.machine : nil
    }

    /// What this side knew before the view that takes a branch in.
    private func memory(_ history: Lineage) -> BranchMemory {
        BranchMemory(
            history: history,
            absences: replica.absences,
            members: (replica.view?.members ?? []).map(\.process.nodeID)
        )
    }

    /// The absences that a branch brings into the merged history.
    private func absences(of branch: Message.Branch, entering merged: Replica) -> Absences {
        var absences: Absences = branch.absences
        // A member that leaves during the merge is in no view that could lose it.
        let members: [Absences.Record] = branch.members.map(\.process).map {
            Absences.Record(node: $0.nodeID, since: merged.applied.epoch, isDurable: $0.isDurable)
        }
        absences.add(members, unlessIn: merged.view, limit: source.retention.absences)
        return absences
    }
}

extension Message.Branch {
    /// Removes the commands that required the primary side, and their results, and returns those commands.
    ///
    /// The winner has all of them that were answered. An origin that still waits for another runs it again.
    fileprivate mutating func removeFinalCommands() -> [MergedCommand] {
        for index in origins.indices { origins[index].outcomes.removeAll(where: \.requiresPrimary) }
        defer { commands.removeAll(where: \.command.requiresPrimary) }
        return commands.filter(\.command.requiresPrimary)
    }
}
