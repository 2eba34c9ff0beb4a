import MeshWire

/// Votes on other processes' proposals, and decides when this process makes its own.
struct Election: Sendable {
    /// What the rest of the process has to do.
    enum Action {
        /// This process promised an epoch of its own, so no other view can take it in.
        case stopCatchUp
        /// This process promised another's epoch, so a lower view cannot take it in.
        case stopInstalling
        case abandoned
        case lead(Message.Install, Proposal)
    }

    /// What the rest of the process knows.
    struct Status {
        /// Whether a leader with a quorum holds this process, so that it vetoes other proposals.
        let hasLiveLeader: Bool
        /// Whether it has restarted, and would rather wait for a quorum than start a branch.
        let prefersQuorum: Bool
    }

    private(set) var promisedAt: Instant
    /// When this process campaigns, if it still suspects its leader then.
    private(set) var campaignAt: Instant?
    private var candidate: Candidate?
    /// When the leader of this view first asked this process to take over.
    private var handoverSince: Instant?
    private var highestCounter: UInt64 = 0
    /// The attempts in a row that found no quorum.
    private var failures: Int = 0
    /// Whether a PROMISE or an INSTALLED waits for the disk.
    private var isReplyOwed: Bool = false

    init(now: Instant) { promisedAt = now }

    var isRunning: Bool { candidate != nil }
    /// Whether this process has all promises for a merge, and is working out its entry.
    var isPlanning: Bool { candidate?.isPlanning == true }
    var summary: String? { candidate?.summary }

    /// Returns whether an epoch is so far ahead that it could exhaust the counter.
    func isTooHigh(_ epoch: Epoch) -> Bool {
        epoch.counter > highestCounter &+ ConsensusLimits.counterLeap
    }

    mutating func observe(_ epoch: Epoch) { highestCounter = max(highestCounter, epoch.counter) }

    /// Returns when the wait for the promised view ends.
    func installDeadline(_ context: Context) -> Instant {
        let roundTrips: Duration = context.peers.roundTripTimeout(context.log.promised.proposer) * 4
        // The cap disregards a round trip that was measured across a sleep.
        let wait: Duration = max(Timeout.slowVote, roundTrips + Timeout.installMargin)
        return promisedAt + min(wait, context.configuration.detectionMaximum) + context.peers
            .largestSlack * 3
    }

    /// Returns whether this process still waits for a view above its own that it has promised.
    func awaitsInstall(_ context: Context) -> Bool {
        context.log.promised > context.log.epoch && context.now < installDeadline(context)
    }

    mutating func extendWait(now: Instant) { promisedAt = now }

    mutating func endWait(now: Instant) { promisedAt = now - Timeout.expired }

    mutating func resume(now: Instant) {
        (campaignAt, promisedAt) = (nil, max(promisedAt, now - Timeout.installMargin))
        candidate?.resume(now: now)
    }

    mutating func cancel() { (candidate, campaignAt) = (nil, nil) }

    /// Drops the proposal, but keeps the turn to campaign.
    mutating func withdraw() { candidate = nil }

    /// Drops a proposal that would cut off a view of this epoch.
    mutating func withdraw(below epoch: Epoch) {
        if candidate?.epoch ?? epoch < epoch { withdraw() }
    }

    mutating func didInstallView() {
        (candidate, campaignAt, handoverSince, failures) = (nil, nil, nil, 0)
    }

    // MARK: Proposing

    /// Returns whether to campaign now; the members that suspect their leader take turns by rank.
    mutating func takeTurn(against leader: ProcessID, isSuspected: Bool, _ context: Context) -> Bool
    {
        guard isSuspected else {
            campaignAt = nil
            return false
        }
        let rank: Int =
            context.view?.tags.filter { $0 != leader.tag }.firstIndex(of: context.me.tag) ?? 0
        let oneWay: Duration = context.peers.roundTripTimeout(leader.tag) / 2
        let stagger: Duration = max(context.configuration.stagger, oneWay)
        let step: Duration = min(stagger, Timeout.longestStagger) + context.slack(leader.tag) / 2
        let turn: Instant = campaignAt ?? context.now + step * rank
        campaignAt = context.now < turn ? turn : nil
        return campaignAt == nil
    }

    /// Returns whether to take over now from a leader that leaves.
    ///
    /// A member that has just joined may still be connecting to this process, and would be left out.
    mutating func acceptsHandover(of view: View, _ context: Context) -> Bool {
        let since: Instant = handoverSince ?? context.now
        handoverSince = since
        return context.now - since > Timeout.handoverConnection
            || context.now - context.log.viewSince > Timeout.newLink
            || view.members.allSatisfy {
                $0.process == context.me || context.hasRoute(to: $0.process)
            }
    }

    /// Starts with a pre-vote, which changes nothing unless the others agree.
    mutating func campaign(
        _ proposal: Proposal,
        prefersQuorum: Bool,
        _ context: inout Context
    ) -> [Action] {
        assert(!isRunning)
        candidate = Candidate(proposal, now: context.now)
        return tick(prefersQuorum: prefersQuorum, &context)
    }

    /// Starts without a pre-vote, because a leader or a person has consented.
    mutating func propose(_ proposal: Proposal, _ context: inout Context) -> [Action] {
        candidate = Candidate(proposal, now: context.now)
        return run(.prepare, &context)
    }

    mutating func tick(prefersQuorum: Bool, _ context: inout Context) -> [Action] {
        let wanted: Epoch = Epoch(counter: highestCounter &+ 1, proposer: context.me.tag)
        let step: Candidate.Step? = candidate?.tick(wanted, prefersQuorum: prefersQuorum, &context)
        return run(step, &context)
    }

    func isFetching(from process: ProcessID) -> Bool {
        candidate?.isFetching(from: process) == true
    }

    /// Takes a message of an election, or an answer of the promiser whose log is being fetched.
    mutating func receive(
        _ inbound: Inbound,
        _ status: Status,
        _ context: inout Context
    ) -> [Action] {
        let (epoch, process): (Epoch, ProcessID) = (inbound.epoch, inbound.sender)
        var step: Candidate.Step?
        switch inbound.message {
        case .prevote(let listedIn):
            context.log.recall(listedIn)
            if epoch.proposer == process.tag { vote(on: inbound, status, &context) }
        case .prepare(let prepare) where epoch.proposer == process.tag:
            return promise(prepare, inbound, status, &context) ? [.stopInstalling] : []
        case .would(let vote):
            context.log.recall(vote.listedIn)
            observe(vote.promised)
            guard epoch.proposer == context.me.tag else { break }
            step = candidate?.receive(vote, from: process, status, context)
            if step == nil { return tick(prefersQuorum: status.prefersQuorum, &context) }
        case .promise(let promise) where candidate?.epoch == epoch:
            // A learner goes on fetching after its promise, and epochs must not fall along a log.
            guard promise.head.epoch < epoch else {
                guard !isTooHigh(promise.head.epoch) else { break }
                observe(promise.head.epoch)
                step = candidate?.receiveReject(isVeto: false, from: process, &context)
                break
            }
            step = candidate?.receive(promise, from: process, &context)
        case .reject(let promised, let isVeto) where !isTooHigh(promised):
            observe(promised)
            guard candidate?.epoch == epoch else { break }
            step = candidate?.receiveReject(isVeto: isVeto, from: process, &context)
        case .entries(let batch): step = candidate?.receive(batch, from: process, &context)
        // A snapshot is offered if the promiser's log does not continue this one.
        case .offer: step = candidate?.diverge(from: process)
        default: break
        }
        return run(step, &context)
    }

    private mutating func run(_ step: Candidate.Step?, _ context: inout Context) -> [Action] {
        switch step {
        case nil, .wait: return []
        case .prepare:
            observe(context.log.epoch)
            highestCounter = max(highestCounter, context.log.promised.counter) &+ 1
            promise(Epoch(counter: highestCounter, proposer: context.me.tag), &context)
            return [.stopCatchUp] + run(candidate?.prepare(&context), &context)
        case .abandon:
            cancel()
            return [.abandoned]
        case .backOff:
            failures = min(failures + 1, 5)
            (candidate, campaignAt) = (nil, context.now + Timeout.electionBackOff * (1 << failures))
            return [.abandoned]
        case .yield:
            (candidate, campaignAt) = (nil, context.now + Timeout.deniedPrevote)
            return []
        case .lead(let install): return candidate.map { [.lead(install, $0.proposal)] } ?? []
        }
    }

    // MARK: Voting

    private mutating func vote(on inbound: Inbound, _ status: Status, _ context: inout Context) {
        let process: ProcessID = inbound.sender
        let isVoter: Bool = context.role != .joining
        // A leader asks when its view cannot commit, and its followers must not hold it there.
        let isGranted: Bool = isVoter && (!status.hasLiveLeader || process == context.view?.leader)
        if isGranted {
            campaignAt = campaignAt.map { max($0, context.now + context.timeout(.courtesy)) }
        }
        let vote: Message.Would = Message.Would(
            yes: isGranted,
            lastView: context.log.epoch,
            listedIn: context.log.epoch(listingPredecessorOf: process),
            promised: context.log.promised
        )
        context.send(.would(vote), to: process, epoch: inbound.epoch)
    }

    /// Answers a PREPARE, and returns whether this process has promised a new epoch.
    private mutating func promise(
        _ prepare: Message.Prepare,
        _ inbound: Inbound,
        _ status: Status,
        _ context: inout Context
    ) -> Bool {
        let (epoch, process): (Epoch, ProcessID) = (inbound.epoch, inbound.sender)
        guard prepare.tags.contains(context.me.tag), !context.peers.isDistrusted(process.tag) else {
            return false
        }
        let promised: Epoch = context.log.promised
        guard epoch != promised else {
            reply(to: process, &context)
            return false
        }
        // A learner's log can be ahead of its promise, and epochs must not fall along a log.
        let highest: Epoch = max(promised, context.log.epoch)
        let isOutdated: Bool = epoch <= highest
        let hasConsent: Bool =
            process.tag == context.log.epoch.proposer || prepare.proof.contains(context.log.epoch)
        guard !isOutdated, hasConsent || !status.hasLiveLeader else {
            context.send(
                .reject(promised: highest, isVeto: !isOutdated),
                to: process,
                epoch: epoch
            )
            return false
        }
        promise(epoch, &context)
        cancel()
        sendPromise(to: process, &context)
        return true
    }

    /// Returns the view of a well-formed INSTALL of the promised epoch, and rejects an older one.
    func accept(
        _ install: Message.Install,
        of epoch: Epoch,
        from process: ProcessID,
        _ context: inout Context
    ) -> View? {
        let start: Position = Position(epoch: epoch, index: install.previous.index &+ 1)
        guard epoch.proposer == process.tag, install.entry.position == start,
            start.index < Log.indexLimit, let view = install.view,
            view.startHash == install.previousHash,
            view.contains(context.me) || view.departed.contains(context.me),
            install.merge == nil
                || install.mergeRecord != nil
                    && install.merge?.position == Position(epoch: epoch, index: start.index + 1)
        else { return nil }
        let promised: Epoch = context.log.promised
        if epoch < promised {
            context.send(.reject(promised: promised, isVeto: false), to: process, epoch: epoch)
        }
        return epoch == promised ? view : nil
    }

    /// Confirms the view, once its entry is on disk.
    mutating func sendInstalled(to process: ProcessID, _ context: inout Context) {
        guard let view = context.view else { return }
        guard context.log.isViewStored else { return isReplyOwed = true }
        // Below a snapshot, the lineage still has the entry's hash.
        let hash: Digest? =
            context.log.chain.hash(at: view.start.index)
            ?? context.log.replica.lineage.last { $0.epoch == view.epoch }?.hash
        context.send(.installed(head: view.start.index, hash: hash ?? .zero), to: process)
    }

    /// Sends the reply that waited for a write.
    mutating func didStore(_ context: inout Context) {
        guard exchange(&isReplyOwed, with: false),
            let proposer = context.peers[context.log.promised.proposer]?.process
        else { return }
        reply(to: proposer, &context)
    }

    /// Tells the proposer of the promised epoch how far this process is.
    private mutating func reply(to proposer: ProcessID, _ context: inout Context) {
        guard context.log.isActive else { return sendPromise(to: proposer, &context) }
        sendInstalled(to: proposer, &context)
    }

    private mutating func sendPromise(to proposer: ProcessID, _ context: inout Context) {
        if context.log.isPromiseStored {
            context.send(.promise(.init(context)), to: proposer, epoch: context.log.promised)
        } else if exchange(&isReplyOwed, with: true) {
            // The probe's header tells the proposer how long the disk is taking.
            context.sendDirectly(Probing.timedProbe(of: proposer, context), to: proposer)
        }
    }

    private mutating func promise(_ epoch: Epoch, _ context: inout Context) {
        context.log.promise(epoch)
        promisedAt = context.now
    }
}
