import MeshWire

/// One negotiation between the leaders of two branches.
///
/// Both send a fixed summary under a nonce and rank the two summaries alike. The loser then stops
/// taking commands and hands over its branch. If either side is large and the winner is not prepared,
/// the loser only sends a draft.
struct Negotiation: Sendable {
    enum Verdict: Sendable { case won, lost }

    let peer: ProcessID
    let nonce: UInt64
    /// Whether this side has rehearsed the merge with a draft of the peer.
    let isPrepared: Bool
    private(set) var verdict: Verdict?
    /// Whether this side has lost, and goes on taking commands.
    private(set) var sendsDraft: Bool = false
    /// What this side has for the peer, and whether it has the state at their fork.
    private var isLarge: Bool = false
    private var hasFork: Bool = false
    private var peerHasFork: Bool = false
    private var isPeerPrepared: Bool = false
    private var peerNonce: UInt64 = 0
    private let mine: BranchSummary
    private var theirs: BranchSummary?
    /// Whether the peer has repeated ``nonce``, and so has the summary.
    private var isEchoed: Bool = false
    /// What the loser hands over, and whether it is on the reliable lane.
    private(set) var branch: Message.Branch?
    private var isBranchSent: Bool = false
    private var isBranchReceived: Bool = false
    /// The bytes of the branch's pages, as far as this side knows them.
    private var pageBytes: Int = 0
    private let openedAt: Instant
    private var progressAt: Instant
    /// When the branch was last known to be on its way.
    private var travelledAt: Instant?
    private var resendAt: Instant
    private var offeredAt: Instant?

    init(with peer: ProcessID, view: View, isPrepared: Bool = false, _ context: inout Context) {
        self.isPrepared = isPrepared
        (self.peer, nonce) = (peer, context.random.next() | 1)
        (openedAt, progressAt, resendAt) = (context.now, context.now, context.now)
        let committed: Epoch = context.log.required.first(where: \.isCommitted)?.epoch ?? .zero
        mine = BranchSummary(
            epoch: view.epoch,
            head: context.log.chain.headPosition,
            headHash: context.log.chain.headHash,
            commit: context.log.commit,
            primary: context.log.primaryMark(),
            committedPrimary: Position(
                epoch: committed,
                index: view.primary ? context.log.commit : 0
            ),
            members: view.members,
            lineage: context.log.replica.lineage.trimmed(
                toNewest: context.log.retention.offeredViews,
                keeping: context.log.replica.absences.records,
                keepsOrigins: false
            )
        )
    }

    func deadline(_ context: Context) -> Instant { min(resendAt, expiry(context)) }

    /// Returns when to give up; allows the slack of six round trips, and one more per 4 KiB of a branch.
    func expiry(_ context: Context) -> Instant {
        let bytes: Int = branch?.byteCount ?? 0
        let transfer: Duration =
            Timeout.branchTransfer * min(isBranchSent ? bytes / 100 : 0, 30_000)
        let timeout: Duration =
            switch verdict {
            case nil where !isOfferLarge: Timeout.negotiation
            case nil, .won: Timeout.slowNegotiation
            case .lost: Timeout.branchHandover + transfer
            }
        let slack: Duration = context.peers.largestSlack * (6 + min(bytes / 4096, 256))
        let longest: Duration =
            Timeout.longestNegotiation + Timeout.branchTransfer * (pageBytes / 100)
        // The data that arrives may also be something else, so it extends the wait only up to a limit.
        let start: Instant = min(travelledAt ?? openedAt, openedAt + Timeout.longestHandover)
        return min(progressAt + timeout, start + longest)
            + min(slack, Timeout.longestNegotiationSlack)
    }

    /// Returns whether a branch is the one that this side has won against.
    func expects(_ branch: Message.Branch) -> Bool {
        guard let theirs else { return false }
        return branch.echoed == nonce && branch.nonce == peerNonce && branch.epoch == theirs.epoch
            && mine.outranks(theirs)
    }

    /// Returns whether this side has lost, but has logged entries of a primary view since its summary.
    func isOutdated(_ context: Context) -> Bool {
        guard verdict == .lost, branch == nil, let theirs else { return false }
        return context.log.primaryMark().isAhead(of: theirs.primary)
    }

    /// Returns whether the loser may have answered final commands that this side lacks.
    ///
    /// That takes a second chain of primary views: one after an adoption, or after a member went back in time.
    func hasRivalPrimary(_ context: Context) -> Bool {
        guard let theirs, theirs.primary.adoption == mine.primary.adoption else { return true }
        let epoch: Epoch = theirs.committedPrimary.epoch

        guard epoch != .zero else { return false }
        let history: Lineage = Lineage(views: context.log.replica.lineage, head: context.log.head)
        guard let view = history.views.last(where: { $0.epoch == epoch }) else {
            return !history.mayHaveForgotten(epoch)
        }
        return !view.isOwn || !history.covers(theirs.committedPrimary)
    }

    /// Returns whether the sender of an offer is going to lose, and to answer with a draft.
    func leadsToDraft(_ offer: Message.MergeOffer, _ context: Context) -> Bool {
        mine.outranks(offer.summary)
            && (offer.bulk != .small
                || BranchMerger(context.log).isLarge(for: offer.summary.history))
    }

    /// Returns whether to drop this negotiation for one with another leader.
    ///
    /// A merge that has been rehearsed goes first. Otherwise, on long links, a third leader could interrupt
    /// it at every attempt while it waits for the same loser's preview.
    func yields(to other: ProcessID, isRehearsed: Bool) -> Bool {
        guard verdict == nil else { return false }
        return isRehearsed == (isPrepared || isPeerPrepared) ? other.tag < peer.tag : isRehearsed
    }

    /// Returns whether the peer has started over after the verdict.
    func isRestarted(by offer: Message.MergeOffer) -> Bool {
        verdict != nil && offer.nonce != peerNonce
    }

    /// Returns whether a branch answers this side's offer, and none has been accepted yet.
    func isAnswered(by branch: Message.Branch) -> Bool {
        branch.echoed == nonce && !isBranchReceived
    }

    mutating func didReceiveBranch() {
        verdict = .won
        isBranchReceived = true
    }

    mutating func didTransferPages(fetchedBytes: Int, now: Instant) {
        pageBytes = branch?.pages.byteCount ?? fetchedBytes
        progressAt = max(progressAt, now)
    }

    mutating func receiveKeepAlive(_ nonce: UInt64, now: Instant) {
        if nonce == peerNonce { progressAt = now }
    }

    mutating func receive(_ offer: Message.MergeOffer, _ context: Context) {
        let now: Instant = context.now
        if peerNonce != offer.nonce {
            assert(verdict == nil)
            (peerNonce, theirs, resendAt, progressAt) = (offer.nonce, offer.summary, now, now)
            isPeerPrepared = offer.bulk == .prepared
            let merger: BranchMerger = BranchMerger(context.log)
            isLarge = merger.isLarge(for: offer.summary.history)
            hasFork = merger.checkpoint(atForkWith: offer.summary.history) != nil
        }
        if offer.echoed == nonce, !isEchoed { (isEchoed, resendAt, progressAt) = (true, now, now) }
        if isEchoed, verdict == nil, let theirs {
            (verdict, resendAt) = (mine.outranks(theirs) ? .won : .lost, now)
            sendsDraft =
                verdict == .lost && offer.bulk != .prepared && (isLarge || offer.bulk == .large)
            peerHasFork = offer.hasFork
        }
        // The winner repeats its offer for as long as it waits for the branch.
        if isBranchSent, offer.echoed == nonce {
            progressAt = now
            travelledAt = now
        }
        if offer.echoed != nonce, let offeredAt, now - offeredAt > Timeout.offerEcho {
            resendAt = now
        }
    }

    /// Sends the offer or, after losing, the branch, if that is due.
    mutating func tick(_ context: inout Context) {
        guard context.now >= resendAt else { return }
        guard verdict == .lost, let theirs else {
            if verdict == .won, context.peers[peer.tag]?.detector.isQueued(now: context.now) == true
            {
                travelledAt = context.now
            }
            let timeout: Duration = context.timeout(isOfferLarge ? .largeOfferResend : .mergeResend)
            (resendAt, offeredAt) = (context.now + timeout, context.now)
            let offer: Message.MergeOffer = .init(
                nonce: nonce,
                echoed: peerNonce,
                summary: mine,
                bulk: isPrepared ? .prepared : isLarge ? .large : .small,
                hasFork: hasFork
            )
            return context.send(.mergeOffer(offer), to: peer)
        }
        resendAt = context.now + context.timeout(.mergeResend)
        if branch == nil {
            let merger: BranchMerger = BranchMerger(context.log)
            branch = merger.handover(
                to: theirs.history,
                nonce: nonce,
                echoed: peerNonce,
                isDraft: sendsDraft,
                omitsLargeBase: peerHasFork
            )
            if branch != nil { progressAt = context.now }
        }
        guard let branch else { return }
        guard isBranchSent else {
            let message: Message = sendsDraft ? .draft(branch) : .branch(branch)
            // A branch that fits into a datagram may be lost, and so is repeated.
            isBranchSent = context.isLarge(message)
            return context.send(message, to: peer)
        }
        resendAt = context.now + Timeout.branchKeepAlive
        context.send(.probe(Message.Probe(nonce: nonce, target: peer.tag)), to: peer)
    }

    /// Whether the summary travels on the reliable lane.
    private var isOfferLarge: Bool { mine.lineage.count > 4 || mine.members.count > 8 }
}
