import MeshWire

/// Takes a proposal through its phases: pre-vote, prepare, and fetching the best log or planning a merge.
struct Candidate: Sendable {
    /// What the election has to do next.
    enum Step {
        case wait
        /// Choose a higher epoch, and call ``Candidate/prepare(_:)``.
        case prepare
        case abandon
        /// Abandon for lack of a quorum.
        case backOff
        /// Abandon, because a member still hears the leader.
        case yield
        /// The view's entry is in the log.
        case lead(Message.Install)
    }

    private enum Phase: Equatable {
        case prevoting, preparing, planning
        case fetching(from: ProcessID)
        case waiting(until: Instant)
    }

    private static let tryLimit: Int = 12

    private(set) var proposal: Proposal
    private(set) var epoch: Epoch = .zero
    private var phase: Phase = .prevoting
    private var phaseSince: Instant
    private var resendAt: Instant
    private var prevotes: [UInt64] = []
    /// The entries that the best promiser has and this process lacks.
    private var fetched: Log?
    private var tries: Int = 0
    /// The merge that is being planned, its pages so far, and the branches that the view continues.
    private var merge: (job: MergeJob, pages: Log, parents: [Epoch])?

    init(_ proposal: Proposal, now: Instant) {
        (self.proposal, phaseSince, resendAt) = (proposal, now, now)
    }

    var summary: String { "attempt \(epoch) \(phase) members \(proposal.members.count)" }

    var isPlanning: Bool { phase == .planning }

    func isFetching(from process: ProcessID) -> Bool { phase == .fetching(from: process) }

    /// Restarts the phase's timeout after a pause of this process.
    mutating func resume(now: Instant) { phaseSince = now }

    /// Resends what is due; `wanted` is the epoch that a pre-vote asks about.
    mutating func tick(_ wanted: Epoch, prefersQuorum: Bool, _ context: inout Context) -> Step {
        switch phase {
        case .prevoting: return prevote(wanted, prefersQuorum: prefersQuorum, &context)
        case .preparing: return collectPromises(&context)
        case .planning: return plan(&context)
        case .waiting(let until): return context.now >= until ? .prepare : .wait
        case .fetching(let source):
            if context.now - phaseSince > context.timeout(.logFetch, for: source) {
                return retry(without: [source.tag])
            }
            return context.now >= resendAt ? fetch(from: source, &context) : .wait
        }
    }

    // MARK: Pre-vote

    /// Takes a pre-vote, and returns `nil` if the candidate should tick now.
    mutating func receive(
        _ vote: Message.Would,
        from process: ProcessID,
        _ status: Election.Status,
        _ context: Context
    ) -> Step? {
        guard phase == .prevoting else { return .wait }
        if vote.yes {
            guard proposal.asked.contains(process) else { return .wait }
            if !prevotes.contains(process.tag) { prevotes.append(process.tag) }
        } else if vote.lastView == context.view?.epoch
            || status.prefersQuorum && vote.lastView != .zero
        {
            return .yield
        } else {
            // The voter is in another view, so one of the two was dropped.
            proposal.removeMembers { $0 == process }
        }
        return nil
    }

    private mutating func prevote(
        _ wanted: Epoch,
        prefersQuorum: Bool,
        _ context: inout Context
    ) -> Step {
        let awaited: [ProcessID] = proposal.asked.filter {
            $0 != context.me && !prevotes.contains($0.tag)
                && !isSilent($0, for: Timeout.prevote, context)
        }
        let members: [ProcessID] = awaited.filter { !proposal.outside.contains($0) }
        let mayForm: Bool =
            !prefersQuorum || Quorum.isPossible(with: prevotes, or: proposal.outside, context)
        if mayForm, members.isEmpty {
            proposal.removeMembers { $0 != context.me && !prevotes.contains($0.tag) }
            return .prepare
        }
        guard !awaited.isEmpty else { return .backOff }
        guard takeResend(context) else { return .wait }
        // Members seldom talk to each other, so a broken path between them may be unknown.
        if context.now - phaseSince >= context.timeout(.electionResend) {
            for process in members { Probing.askHelpers(for: process, &context) }
        }
        // The suspected leader is asked too, and may object.
        for process in awaited + [context.view?.leader].compactMap(\.self)
        where process != context.me {
            let listedIn: Epoch = context.log.epoch(listingPredecessorOf: process)
            context.send(.prevote(listedIn: listedIn), to: process, epoch: wanted)
        }
        return .wait
    }

    // MARK: Prepare

    /// Asks for promises of the epoch that this process has just promised itself.
    mutating func prepare(_ context: inout Context) -> Step {
        assert(context.log.promised > epoch && context.log.promised.proposer == context.me.tag)
        (epoch, fetched, tries) = (context.log.promised, nil, tries + 1)
        enter(.preparing, now: context.now)
        proposal.restart(context)
        return collectPromises(&context)
    }

    mutating func receive(
        _ promise: Message.Promise,
        from process: ProcessID,
        _ context: inout Context
    ) -> Step {
        guard phase == .preparing, proposal.asked.contains(process),
            promise.head.index < Log.indexLimit
        else { return .wait }
        proposal.record(promise, of: process, context)
        return collectPromises(&context)
    }

    /// Takes a refusal; a veto means that its sender still hears a leader.
    mutating func receiveReject(
        isVeto: Bool,
        from process: ProcessID,
        _ context: inout Context
    ) -> Step {
        guard phase == .preparing else { return .wait }
        let pause: Duration
        if !isVeto {
            guard tries < Self.tryLimit else { return .abandon }
            pause = pauseAfterRejection(&context)
        } else if proposal.isAdoption, tries < Self.tryLimit {
            // The member may not have noticed that its leader is gone.
            pause = Timeout.vetoedAdoption
        } else if proposal.reason == .suspicion {
            return .abandon
        } else if proposal.outside.contains(process) {
            proposal.removeOutsider(process)
            return collectPromises(&context)
        } else {
            return retry(without: [process.tag])
        }
        enter(.waiting(until: context.now + pause), now: context.now)
        return .wait
    }

    private mutating func collectPromises(_ context: inout Context) -> Step {
        let asked: [ProcessID] = proposal.asked
        let missing: [ProcessID] = asked.filter { proposal.promises[$0.tag] == nil }
        let timeout: Duration = proposal.isTakeover ? Timeout.promise : context.detection.longest
        let silent: [ProcessID] = missing.filter {
            let isDistant: Bool = proposal.outside.contains($0) || !context.hasRoute(to: $0)
            return isSilent($0, for: isDistant ? Timeout.outsidePromise : timeout, context)
        }
        if missing.allSatisfy({ proposal.outside.contains($0) && silent.contains($0) }) {
            return context.log.isPromiseStored ? chooseLog(&context) : .wait
        }
        let dropped: [ProcessID] = silent.filter { !proposal.outside.contains($0) }
        if !dropped.isEmpty { return retry(without: dropped.map(\.tag)) }
        guard takeResend(context) else { return .wait }
        let prepare: Message.Prepare = .init(tags: asked.map(\.tag).sorted(), proof: proposal.proof)
        for process in missing { context.send(.prepare(prepare), to: process, epoch: epoch) }
        return .wait
    }

    // MARK: Fetching the best log

    mutating func receive(
        _ batch: Message.Append,
        from source: ProcessID,
        _ context: inout Context
    ) -> Step {
        guard let goal = proposal.promises[source.tag], var log = fetched.take() else {
            return .wait
        }
        let before: UInt64 = log.head
        log.extend(with: batch, through: goal.head.index, digest: context.log.digest)
        fetched = log
        if log.head == goal.head.index {
            return log.headHash == goal.headHash ? finish(&context) : retry(without: [source.tag])
        }
        guard log.head > before else { return .wait }
        phaseSince = context.now
        return fetch(from: source, &context)
    }

    /// Leaves out a source whose log does not continue this one; its branch merges later.
    mutating func diverge(from source: ProcessID) -> Step { retry(without: [source.tag]) }

    private mutating func chooseLog(_ context: inout Context) -> Step {
        // A leader has the longest log of its branch.
        guard proposal.isTakeover else { return finish(&context) }
        var best: (tag: UInt64, view: Epoch, head: UInt64) = (
            context.me.tag, context.log.epoch, context.log.head
        )
        for (tag, promise) in zip(proposal.promises.tags, proposal.promises.values)
        where (promise.lastView, promise.head.index) > (best.view, best.head) {
            best = (tag, promise.lastView, promise.head.index)
        }
        guard best.tag != context.me.tag,
            let source = proposal.asked.first(where: { $0.tag == best.tag })
        else { return finish(&context) }
        enter(.fetching(from: source), now: context.now)
        guard best.head > context.log.head else { return diverge(from: source) }
        fetched = context.log.chain.empty(at: context.log.head)
        return fetch(from: source, &context)
    }

    private mutating func fetch(from source: ProcessID, _ context: inout Context) -> Step {
        guard let fetched else { return .wait }
        resendAt = context.now + context.timeout(.logFetchResend, for: source)
        context.send(.fetch(after: fetched), to: source, epoch: epoch)
        return .wait
    }

    private mutating func finish(_ context: inout Context) -> Step {
        // A catch-up may have replaced the log, or committed more of it, during the fetch.
        let commit: UInt64 = context.log.commit
        if let fetched,
            !context.log.chain.holds(fetched.base.index, fetched.baseHash)
                || commit > fetched.base.index
                    && fetched.hash(at: commit) != context.log.chain.hash(at: commit)
        {
            return retry(without: [])
        }
        let (parents, foreign): ([Epoch], [UInt64]) =
            proposal.branches(fetched: fetched, context)
        guard foreign.isEmpty else { return retry(without: foreign) }
        guard let branch = proposal.branch else {
            return .lead(proposal.write(epoch, fetched: fetched, parents: parents, &context))
        }
        // The plan starts from the state after the view, whose place in the log depends on the plan.
        var trial: Context = context
        _ = proposal.write(epoch, fetched: nil, parents: parents, &trial)
        let pages: Log = Log(base: context.log.chain.headPosition, hash: context.log.chain.headHash)
        merge = (BranchMerger(trial.log).merge(branch), pages, parents)
        enter(.planning, now: context.now)
        return plan(&context)
    }

    // MARK: Planning a merge

    private mutating func plan(_ context: inout Context) -> Step {
        guard case (var job, var pages, let parents)? = merge.take() else { return .abandon }
        guard let record = job.advance(pages: &pages, digest: context.log.digest) else {
            merge = (job, pages, parents)
            guard context.now >= resendAt else { return .wait }
            resendAt = context.now + Timeout.planning
            for process in proposal.asked where process != context.me {
                context.send(.planning, to: process, epoch: epoch)
            }
            return .wait
        }
        // Only the leader of a view may add entries to it.
        guard context.log.chain.headHash == pages.baseHash,
            pages.entries.isEmpty || pages.base.epoch.proposer == context.me.tag
        else { return .abandon }
        var next: Context = context
        next.log.append(contentsOf: pages)
        var install: Message.Install = proposal.write(epoch, fetched: nil, parents: parents, &next)
        let entry: Entry = Entry(
            position: Position(epoch: epoch, index: next.log.head + 1),
            body: .merge(record)
        )
        next.log.append(entry)
        install.merge = entry
        context = next
        return .lead(install)
    }

    // MARK: Timing

    private mutating func retry(without tags: [UInt64]) -> Step {
        proposal.removeMembers { tags.contains($0.tag) && $0.tag != epoch.proposer }
        return tries < Self.tryLimit ? .prepare : .abandon
    }

    /// Returns how long to leave the field to rivals of a higher rank.
    ///
    /// A leader has none while its followers hear it, and takes no writes meanwhile, so its rank does not count.
    /// The slowest link counts once, but ranks multiply only a slack that is typical of the members:
    /// one round trip that was measured across a pause would otherwise stall this process for long.
    private func pauseAfterRejection(_ context: inout Context) -> Duration {
        let slacks: [Duration] = proposal.members.map(\.process).filter { $0 != context.me }
            .map { context.slack($0.tag) }.sorted()
        let median: Duration = slacks.isEmpty ? .zero : slacks[slacks.count / 2]
        let largest: Duration = context.peers.largestSlack
        let typical: Duration = min(largest, median * 4 + Timeout.slackSpread)
        let rank: Int = context.isLeading ? 0 : context.rank
        return context.configuration.stagger * (rank + 1)
            + largest / 2 + typical / 2 * min(rank, Timeout.slackRanks)
            + context.random.duration(in: .zero...Timeout.rejectionJitter)
    }

    private mutating func enter(_ next: Phase, now: Instant) {
        (phase, phaseSince, resendAt) = (next, now, now)
    }

    private mutating func takeResend(_ context: Context) -> Bool {
        guard context.now >= resendAt else { return false }
        resendAt = context.now + context.timeout(.electionResend)
        return true
    }

    /// Returns whether to stop waiting for a vote; later if the process was heard during this phase.
    private func isSilent(_ process: ProcessID, for timeout: Duration, _ context: Context) -> Bool {
        let isHeard: Bool =
            context.hasRoute(to: process)
            && context.peers[process.tag]?.lastHeard ?? phaseSince > phaseSince
        return context.now - phaseSince > max(timeout, isHeard ? Timeout.slowVote : .zero)
            + context.slack(process.tag) * 2
    }
}
