import MeshWire

/// Runs a leader's merge negotiations, one at a time, and backs off after failures.
struct MergeNegotiator: Sendable {
    /// What the leader is doing besides.
    struct Status {
        let isElecting: Bool
        /// Whether it leads a committed view with a quorum, and is neither changing nor leaving it.
        let isSteady: Bool
    }

    private var negotiation: Negotiation?
    /// The branch that is merged next.
    private var preparation: MergePreparation?
    private var drafts: DraftTracker = DraftTracker()
    private var backOffUntil: Instant
    private var failures: Int = 0
    /// The peer of the last negotiation that failed, and until when its offers are refused.
    private var failed: (peer: UInt64, until: Instant)?
    /// This side's nonce in the last negotiation that a peer has ended.
    private var endedNonce: UInt64?

    init(now: Instant) { backOffUntil = now }

    // Inlining this crashes the optimizer of Swift 6.3.
    @inline(never) var peer: ProcessID? { negotiation?.peer }
    var verdict: Negotiation.Verdict? { negotiation?.verdict }
    /// Whether this side has lost and hands over its final branch, so that its log must not grow.
    var isFrozen: Bool { verdict == .lost && negotiation?.sendsDraft == false }
    var hasWork: Bool { isBusy || drafts.incoming != nil || drafts.servedBranch != nil }
    /// The branches of this side whose pages a winner may ask for.
    var handedBranches: [Message.Branch] {
        [negotiation?.branch, drafts.servedBranch].compactMap(\.self)
    }
    private var isBusy: Bool { peer != nil || preparation != nil }

    func deadline(_ context: Context) -> Instant {
        let own: Instant = min(
            drafts.deadline(context),
            preparation?.deadline(context) ?? .distantFuture
        )
        guard let deadline = negotiation?.deadline(context) else { return own }
        return context.isLeading ? min(deadline, own) : context.now
    }

    /// When the next step of a rehearsal is due, which is sooner than other timers run.
    func rehearsalDeadline(_ context: Context) -> Instant {
        preparation?.canAdvance(context) == true || drafts.incoming?.canAdvance(context) == true
            ? context.now : .distantFuture
    }

    func isFetching(from process: ProcessID) -> Bool {
        [preparation, drafts.incoming].contains { $0?.source == process && $0?.isFetching == true }
    }

    /// Returns whether a process may preview this leader's log now.
    func awaits(_ process: ProcessID) -> Bool {
        preparation?.awaits(process) == true || drafts.incoming?.awaits(process) == true
    }

    func mayStart(_ status: Status, now: Instant) -> Bool {
        status.isSteady && now >= backOffUntil && !isBusy
    }

    /// Starts a negotiation with the sender of a beacon, unless a draft is on its way.
    mutating func meet(_ process: ProcessID, _ status: Status, _ context: inout Context) {
        guard mayStart(status, now: context.now), !drafts.isTransferring(with: process, context)
        else { return }
        start(with: process, status, &context)
    }

    private mutating func start(with process: ProcessID, _ status: Status, _ context: inout Context)
    {
        guard let view = context.view else { return }
        preparation = nil
        let isPrepared: Bool = drafts.prepared(context) == process
        negotiation = Negotiation(with: process, view: view, isPrepared: isPrepared, &context)
        tickNegotiation(status, &context)
    }

    /// Ends the negotiation; drafts go on.
    mutating func cancel() {
        negotiation = nil
        preparation = nil
    }

    /// Ends the negotiation, and waits longer after each failure.
    mutating func fail(_ context: inout Context) {
        preparation = nil
        guard let peer = negotiation.take()?.peer else { return }
        failures = min(failures + 1, 4)
        let pause: Duration = Timeout.mergeBackOff * (1 << failures)
        backOffUntil = context.now + pause + context.random.duration(in: .zero...pause)
        failed = (peer.tag, backOffUntil)
    }

    /// Releases what was fetched for the branch that a new view takes in.
    mutating func didMerge(into view: View, _ context: inout Context) {
        for member in view.members { drafts.cancel(from: member.process) }
        if drafts.incoming == nil { context.fetchedPages = PageCache() }
    }

    mutating func didCommitView() { failures = min(failures, 2) }

    /// Runs the timers, and returns the view that merges a branch once that is prepared.
    mutating func tick(_ status: Status, _ context: inout Context) -> Proposal? {
        let mayAppend: Bool = status.isSteady && !isFrozen
        drafts.tick(mayAppend: mayAppend, &context)
        if let source = drafts.prepared(context) { meet(source, status, &context) }
        if let (source, progressAt) = preparation.map({ ($0.source, $0.progressAt) }) {
            negotiation?.didTransferPages(
                fetchedBytes: preparation?.fetchedBytes ?? 0,
                now: progressAt
            )
            // The loser sends a large branch only once, so the negotiation has to start over.
            if context.now - progressAt >= context.timeout(.learning, for: source) {
                fail(&context)
            }
        }
        preparation?.tick(mayAppend: mayAppend, &context)
        tickNegotiation(status, &context)
        return status.isElecting ? nil : proposal(&context)
    }

    private mutating func tickNegotiation(_ status: Status, _ context: inout Context) {
        guard let expiry = negotiation?.expiry(context) else { return }
        guard context.isLeading, context.log.isActive || status.isElecting || verdict == .lost
        else { return fail(&context) }
        guard !status.isElecting else { return }
        guard context.now <= expiry, negotiation?.isOutdated(context) == false else {
            return fail(&context)
        }
        let hadBranch: Bool = negotiation?.branch != nil
        negotiation?.tick(&context)
        if !hadBranch, negotiation?.sendsDraft == true, let peer, let draft = negotiation?.branch {
            drafts.serve(draft, to: peer, now: context.now)
        }
    }

    /// Takes a message of a negotiation; the loser's branch yields the view that unites both.
    mutating func receive(
        _ inbound: Inbound,
        _ status: Status,
        _ context: inout Context
    ) -> Proposal? {
        let process: ProcessID = inbound.sender
        switch inbound.message {
        case .mergeOffer(let offer): receive(offer, from: process, status, &context)
        case .page(let bytes):
            if preparation?.source != process || preparation?.receivePage(bytes, &context) != true {
                if drafts.incoming?.source == process { drafts.receivePage(bytes, &context) }
            }
            return status.isElecting ? nil : proposal(&context)
        // A snapshot is offered in place of pages that are gone.
        case .offer: drafts.cancel(from: process)
        case .preparation:
            drafts.recordNotice(of: process, now: context.now)
            didServePages(to: process, now: context.now)
            if peer == process, verdict == .lost, !isFrozen { cancel() }
        case _ where peer != process: break
        case .draft(let branch) where accepts(branch, status):
            if drafts.hasSpace(now: context.now) {
                drafts.start(prepare(branch, from: process, rehearses: true, &context))
            } else {
                context.send(.mergeEnd(nonce: branch.nonce), to: process)
            }
            cancel()
        case .branch(let branch) where accepts(branch, status) && context.isUsable:
            negotiation?.didReceiveBranch()
            let rehearses: Bool = negotiation?.isPrepared == true
            preparation = prepare(branch, from: process, rehearses: rehearses, &context)
            return proposal(&context)
        case .branch(let branch), .draft(let branch):
            // A large branch is sent only once, so each side would keep the other waiting.
            if negotiation?.isAnswered(by: branch) == true, context.isLarge(inbound.message) {
                fail(&context)
            }
        case .mergeEnd(let nonce) where negotiation?.nonce == nonce && !status.isElecting:
            let pauses: ClosedRange<Duration> =
                Timeout.shortestBusyBackOff...context.timeout(.longestBusyBackOff)
            cancel()
            endedNonce = nonce
            backOffUntil = context.now + context.random.duration(in: pauses)
        default: break
        }
        return nil
    }

    private func accepts(_ branch: Message.Branch, _ status: Status) -> Bool {
        negotiation?.expects(branch) == true && preparation == nil && !status.isElecting
    }

    private func prepare(
        _ branch: Message.Branch,
        from process: ProcessID,
        rehearses: Bool,
        _ context: inout Context
    ) -> MergePreparation {
        MergePreparation(
            branch,
            from: process,
            hasRivalPrimary: negotiation?.hasRivalPrimary(context) ?? true,
            rehearses: rehearses,
            &context
        )
    }

    private mutating func receive(
        _ offer: Message.MergeOffer,
        from process: ProcessID,
        _ status: Status,
        _ context: inout Context
    ) {
        guard let view = context.view, offer.nonce != 0, !context.peers.isDistrusted(process.tag),
            offer.summary.epoch.proposer == process.tag, view.member(tag: process.tag) == nil
        else { return }
        // A draft can take a minute to arrive, and no merge begins meanwhile, not even a prepared one.
        if !drafts.hasSpace(now: context.now), drafts.incoming?.source != process,
            peer != process || verdict == nil,
            Negotiation(with: process, view: view, &context).leadsToDraft(offer, context)
        {
            if peer == process { cancel() }
            return context.send(.mergeEnd(nonce: offer.nonce), to: process)
        }
        if peer != process {
            let isFetchingDraft: Bool =
                drafts.incoming?.source == process && drafts.prepared(context) == nil
            // One unresponsive branch must not hold up the others.
            let hasFailed: Bool =
                failed.map { $0.peer == process.tag && context.now < $0.until } ?? false
            let isRehearsed: Bool = offer.bulk == .prepared || drafts.prepared(context) == process
            // An offer can arrive after the end of its negotiation, and each restart would cause the next.
            guard status.isSteady, !hasFailed, offer.echoed != endedNonce,
                negotiation?.yields(to: process, isRehearsed: isRehearsed) ?? (preparation == nil),
                !isFetchingDraft
            else { return context.send(.mergeEnd(nonce: offer.nonce), to: process) }
            start(with: process, status, &context)
        }
        guard !status.isElecting else { return }
        if negotiation?.isRestarted(by: offer) == true { start(with: process, status, &context) }
        negotiation?.receive(offer, context)
        tickNegotiation(status, &context)
    }

    /// Takes a member's former branch, and returns the view that merges it unless the log contains that.
    mutating func receive(
        pending branch: Message.Branch,
        from process: ProcessID,
        _ status: Status,
        _ context: inout Context
    ) -> Proposal? {
        guard mayStart(status, now: context.now), !context.log.hasMerged(branch)
        else { return nil }
        preparation = MergePreparation(branch, from: process, &context)
        return proposal(&context)
    }

    mutating func didServePages(to process: ProcessID, now: Instant) {
        if peer == process, verdict == .lost {
            negotiation?.didTransferPages(fetchedBytes: 0, now: now)
        }
    }

    /// Notes a request of a process that may be previewing the log; see ``MergePreparation``.
    mutating func recordPreview(of process: ProcessID, isNear: Bool? = nil, now: Instant) {
        preparation?.recordPreview(of: process, isNear: isNear, now: now)
        drafts.recordPreview(of: process, isNear: isNear, now: now)
    }

    private mutating func proposal(_ context: inout Context) -> Proposal? {
        if preparation?.isMalformed == true {
            context.statistics.malformed += 1
            fail(&context)
        }
        guard preparation?.isComplete(context) == true, var handed = preparation.take()?.handed,
            context.isLeading, context.isUsable, let view = context.view
        else { return nil }
        let branch: Message.Branch = handed.branch
        // The members of a pending branch have left it already.
        guard branch.nonce != 0 else {
            return Proposal(.merge, members: view.members, proof: [branch.epoch], branch: handed)
        }
        handed.hasRivalPrimary = negotiation?.hasRivalPrimary(context) ?? true
        var members: [Member] = view.members
        for member in branch.members
        where members.count < Limits.members && !context.log.replica.isBuried(member.process.tag)
            && !members.contains(where: { $0.process.tag == member.process.tag })
        {
            members.append(member)
            context.peers.add(member.process, view: view, now: context.now)
        }
        return Proposal(.merge, members: members, proof: [branch.epoch], branch: handed)
    }

    mutating func receiveKeepAlive(_ nonce: UInt64, from process: ProcessID, now: Instant) {
        if peer == process { negotiation?.receiveKeepAlive(nonce, now: now) }
    }
}
