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
    private var backOffUntil: Instant
    private var failures: Int = 0
    private var failedPeer: UInt64?

    init(now: Instant) { backOffUntil = now }

    // Inlining this crashes the optimizer of Swift 6.3.
    @inline(never) var peer: ProcessID? { negotiation?.peer }
    var verdict: Negotiation.Verdict? { negotiation?.verdict }

    func deadline(_ context: Context) -> Instant {
        guard let deadline = negotiation?.deadline(context) else { return .distantFuture }
        return context.isLeading ? deadline : context.now
    }

    func mayStart(_ status: Status, now: Instant) -> Bool {
        status.isSteady && now >= backOffUntil && negotiation == nil
    }

    mutating func start(with process: ProcessID, _ status: Status, _ context: inout Context) {
        guard let view = context.view else { return }
        negotiation = Negotiation(with: process, view: view, &context)
        tick(status, &context)
    }

    mutating func cancel() { negotiation = nil }

    /// Ends the negotiation, and waits longer after each failure.
    mutating func fail(_ context: inout Context) {
        guard let peer = negotiation.take()?.peer else { return }
        (failedPeer, failures) = (peer.tag, min(failures + 1, 4))
        let pause: Duration = Timeout.mergeBackOff * (1 << failures)
        backOffUntil = context.now + pause + context.random.duration(in: .zero...pause)
    }

    mutating func didCommitView() { failures = min(failures, 2) }

    mutating func tick(_ status: Status, _ context: inout Context) {
        guard let expiry = negotiation?.expiry(context) else { return }
        guard context.isLeading, context.log.isActive || status.isElecting || verdict == .lost
        else { return fail(&context) }
        guard !status.isElecting else { return }
        if context.now > expiry { fail(&context) } else { negotiation?.tick(&context) }
    }

    /// Takes a message of a negotiation; the loser's branch yields the view that unites both.
    mutating func receive(
        _ inbound: Inbound,
        _ status: Status,
        _ context: inout Context
    ) -> Proposal? {
        switch inbound.message {
        case .mergeOffer(let offer): receive(offer, from: inbound.sender, status, &context)
        case _ where status.isElecting || peer != inbound.sender: break
        case .branch(let branch): return receive(branch, &context)
        case .mergeEnd(let nonce) where negotiation?.nonce == nonce:
            let pauses: ClosedRange<Duration> =
                Timeout.shortestBusyBackOff...context.timeout(.longestBusyBackOff)
            (negotiation, backOffUntil) = (nil, context.now + context.random.duration(in: pauses))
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
                negotiation?.yields(to: process) ?? true
            else { return context.send(.mergeEnd(nonce: offer.nonce), to: process) }
            start(with: process, status, &context)
        }
        guard !status.isElecting else { return }
        if negotiation?.isRestarted(by: offer) == true { start(with: process, status, &context) }
        negotiation?.receive(offer, now: context.now)
        tick(status, &context)
    }

    private mutating func receive(_ branch: Message.Branch, _ context: inout Context) -> Proposal? {
        guard negotiation?.expects(branch) == true, context.isUsable, let view = context.view else {
            return nil
        }
        guard let handed = BranchMerger(context.log).read(branch) else {
            context.statistics.malformed += 1
            fail(&context)
            return nil
        }
        negotiation?.didReceiveBranch()
        var members: [Member] = view.members
        for member in branch.members
        where members.count < Limits.members && !context.log.replica.isBuried(member.process.tag)
            && !members.contains(where: { $0.process.tag == member.process.tag })
        {
            members.append(member)
            context.peers.add(member.process, view: view, now: context.now)
        }
        return Proposal(.merge, members: members, proof: [branch.epoch], branch: handed, context)
    }

    mutating func receiveKeepAlive(_ nonce: UInt64, from process: ProcessID, now: Instant) {
        if peer == process { negotiation?.receiveKeepAlive(nonce, now: now) }
    }
}
