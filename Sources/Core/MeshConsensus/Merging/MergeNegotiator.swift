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
    private var download: BranchDownload = BranchDownload()
    private var backOffUntil: Instant
    private var failures: Int = 0
    private var failedPeer: UInt64?

    init(now: Instant) { backOffUntil = now }

    // Inlining this crashes the optimizer of Swift 6.3.
    @inline(never) var peer: ProcessID? { negotiation?.peer }
    var verdict: Negotiation.Verdict? { negotiation?.verdict }
    var isBusy: Bool { peer != nil || download.isRunning }
    /// The branch that this side hands over, having lost.
    var handedBranch: Message.Branch? { negotiation?.branch }

    func deadline(_ context: Context) -> Instant {
        guard let deadline = negotiation?.deadline(context) else { return download.deadline }
        return context.isLeading ? min(deadline, download.deadline) : context.now
    }

    func isFetching(from process: ProcessID) -> Bool { download.source == process }

    func mayStart(_ status: Status, now: Instant) -> Bool {
        status.isSteady && now >= backOffUntil && !isBusy
    }

    mutating func start(with process: ProcessID, _ status: Status, _ context: inout Context) {
        guard let view = context.view else { return }
        download.cancel()
        negotiation = Negotiation(with: process, view: view, &context)
        tick(status, &context)
    }

    mutating func cancel() {
        negotiation = nil
        download.cancel()
    }

    /// Ends the negotiation, and waits longer after each failure.
    mutating func fail(_ context: inout Context) {
        download.cancel()
        guard let peer = negotiation.take()?.peer else { return }
        (failedPeer, failures) = (peer.tag, min(failures + 1, 4))
        let pause: Duration = Timeout.mergeBackOff * (1 << failures)
        backOffUntil = context.now + pause + context.random.duration(in: .zero...pause)
    }

    mutating func didCommitView() { failures = min(failures, 2) }

    mutating func tick(_ status: Status, _ context: inout Context) {
        download.tick(&context)
        guard let expiry = negotiation?.expiry(context) else { return }
        guard context.isLeading, context.log.isActive || status.isElecting || verdict == .lost
        else { return fail(&context) }
        guard !status.isElecting else { return }
        guard context.now <= expiry, negotiation?.isOutdated(context) == false else {
            return fail(&context)
        }
        negotiation?.tick(&context)
    }

    /// Takes a message of a negotiation; the loser's branch yields the view that unites both.
    mutating func receive(
        _ inbound: Inbound,
        _ status: Status,
        _ context: inout Context
    ) -> Proposal? {
        switch inbound.message {
        case .mergeOffer(let offer): receive(offer, from: inbound.sender, status, &context)
        case _ where status.isElecting: break
        case .page(let bytes):
            guard let step = download.receivePage(bytes, from: inbound.sender, &context) else {
                break
            }
            negotiation?.didTransferPages(fetchedBytes: download.fetchedBytes, now: context.now)
            return proposal(after: step, &context)
        case _ where peer != inbound.sender: break
        case .branch(let branch):
            guard negotiation?.expects(branch) == true, context.isUsable, !download.isRunning else {
                break
            }
            negotiation?.didReceiveBranch()
            return proposal(after: download.start(branch, from: inbound.sender, &context), &context)
        case .mergeEnd(let nonce) where negotiation?.nonce == nonce:
            let pauses: ClosedRange<Duration> =
                Timeout.shortestBusyBackOff...context.timeout(.longestBusyBackOff)
            cancel()
            backOffUntil = context.now + context.random.duration(in: pauses)
        default: break
        }
        return nil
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
        if peer != process {
            // One unresponsive branch must not hold up the others.
            guard status.isSteady, process.tag != failedPeer || context.now >= backOffUntil,
                negotiation?.yields(to: process) ?? !download.isRunning
            else { return context.send(.mergeEnd(nonce: offer.nonce), to: process) }
            start(with: process, status, &context)
        }
        guard !status.isElecting else { return }
        if negotiation?.isRestarted(by: offer) == true { start(with: process, status, &context) }
        negotiation?.receive(offer, now: context.now)
        tick(status, &context)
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
        return proposal(after: download.start(branch, from: process, &context), &context)
    }

    mutating func didServePages(to process: ProcessID, now: Instant) {
        if peer == process, verdict == .lost {
            negotiation?.didTransferPages(fetchedBytes: 0, now: now)
        }
    }

    private mutating func proposal(
        after step: BranchDownload.Step,
        _ context: inout Context
    ) -> Proposal? {
        if case .malformed = step {
            context.statistics.malformed += 1
            fail(&context)
        }
        guard case .complete(var handed) = step, context.isLeading, context.isUsable,
            let view = context.view
        else { return nil }
        let branch: Message.Branch = handed.branch
        // The members of a pending branch have left it already.
        guard branch.nonce != 0 else {
            return Proposal(
                .merge,
                members: view.members,
                proof: [branch.epoch],
                branch: handed
            )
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
