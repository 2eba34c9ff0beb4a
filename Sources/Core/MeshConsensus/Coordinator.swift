import MeshWire

/// Passes each input to the component that it concerns, and carries out what the components return.
///
/// This is ``Consensus`` without its generic parameter, so that it is compiled once. The manual's
/// Consensus page explains the protocol.
struct Coordinator: Sendable {
    private(set) var context: Context
    private(set) var joiner: Joiner
    private var pipeline: CommandPipeline
    private var election: Election
    /// The time in which to repeat an adoption whose election was cancelled, as by a merge.
    private var adoption: Range<Instant>?
    private var membership: MembershipManager = MembershipManager()
    private var server: SnapshotServer = SnapshotServer()
    private var departure: Departure? { didSet { context.isLeaving = departure != nil } }
    /// Whether this process has left while its view still listed it, with nobody to confirm that.
    private(set) var hasLeftUnconfirmed: Bool = false
    private var merges: MergeNegotiator
    private var preview: MergePreview = MergePreview()
    private var pendingBranch: PendingBranch = PendingBranch()
    private var monitor: PeerMonitor
    private var relays: RelayRouter
    private var auditor: HeadAuditor
    /// The deadline that ``poll(into:)`` last returned, and when the timers last ran.
    private var due: Instant?
    private var lastTick: Instant
    /// Whether there was input since the timers ran, and since the last poll.
    private var hasInput: Bool = true
    private var isPollDue: Bool = true

    init(_ context: Context) {
        let now: Instant = context.now
        (self.context, lastTick, joiner) = (context, now, Joiner(now: now))
        (pipeline, merges) = (CommandPipeline(now: now), MergeNegotiator(now: now))
        election = Election(now: now)
        (monitor, relays) = (PeerMonitor(now: now), RelayRouter())
        auditor = HeadAuditor(now: now)
    }

    /// Whether a leader with a quorum holds this process, so that it vetoes other proposals.
    var hasLiveLeader: Bool {
        guard context.log.isActive, context.log.isMember,
            !context.peers.isDistrusted(context.log.epoch.proposer)
        else { return false }
        guard let hasQuorum = pipeline.leader?.hasQuorum else {
            return Probing.hearsLeader(context)
        }
        return hasQuorum && context.log.isViewCommitted && !context.isLeaving
    }

    /// Whether this process is forming another view, waits for its turn to, or has promised one.
    var isChangingView: Bool {
        election.isRunning || election.campaignAt != nil || !context.log.isActive
    }

    /// `nil` unless a large state is on its way, without which this process cannot be with the others.
    var progress: CatchUpProgress? { joiner.progress ?? preview.progress(now: context.now) }

    /// One line about the work under way.
    var diagnostics: String {
        [
            pipeline.summary,
            "promised \(context.log.promised), slack \(context.peers.largestSlack)",
            membership.summary, election.summary, joiner.summary,
            merges.peer.map { "negotiating a merge with \($0.tag >> 56)" },
            context.isLeaving ? "leaving" : nil, "\(context.statistics)",
        ].compactMap(\.self).joined(separator: "; ")
    }

    // MARK: Calls of the owner

    /// Moves the clock; call it before every other input.
    mutating func enter(_ time: Instant) {
        (hasInput, isPollDue) = (true, true)
        guard time > context.now else { return }
        context.advance(to: time)
        if let due, time > due, time - due > context.configuration.heartbeat * 4 {
            resumeAfterPause()
        }
    }

    mutating func create(isFounding: Bool, promised: Epoch = .zero) {
        guard context.log.genesis == nil, context.role == .joining else { return }
        let policy: PartitionPolicy = context.log.genesisPolicy
        let genesis: Digest = context.log.genesis(of: context.configuration.room, policy: policy)
        context.log.start(genesis: genesis, policy: policy, isResumed: !isFounding)
        if promised > context.log.promised { context.log.promise(promised) }
        election.observe(promised)
        let first: Proposal = Proposal(.change, members: [context.newMember])
        perform(election.propose(first, &context))
    }

    mutating func recover(_ state: RecoveredState, within window: Duration) {
        context.log.recover(state)
        election.observe(max(context.log.promised, context.log.chain.headPosition.epoch))
        election.endWait(now: context.now)
        pendingBranch.scheduleOffers(from: context.now, context)
        pipeline.applyCommitted(&context)
        context.discardEvents()
        context.emit(.stateReplaced(context.log.replica.applied))
        joiner.recover(within: window, context)
        if joiner.recovery != nil { context.become(.suspended) }
    }

    mutating func stopWaitingForQuorum() { joiner.stopWaitingForQuorum(now: context.now) }

    mutating func join(via process: ProcessID) {
        guard joiner.mayJoin(context), process.tag != context.me.tag else { return }
        joiner.add(process, now: context.now)
        joiner.askNext(&context)
    }

    mutating func connect(_ process: ProcessID) {
        guard process.tag != context.me.tag else { return }
        context.peers.add(process, view: context.view, now: context.now)
        context.updateLink(process.tag) { $0.connect(process, now: $1) }
        joiner.didConnect(process, now: context.now)
    }

    mutating func disconnect(_ process: ProcessID) {
        abortMerge(with: process)
        context.peers.disconnect(process, view: context.view)
    }

    mutating func abortMerge(with process: ProcessID) {
        if merges.peer == process { merges.fail(&context) }
    }

    mutating func recordRefusal(by process: ProcessID) {
        if context.role != .left { Probing.receiveRefusal(by: process, &context) }
    }

    mutating func recordTraffic(of process: ProcessID, timeout: Duration?, isBulk: Bool) {
        // A packet that arrives right after a pause has waited in this process, not on the link.
        let isSettled: Bool = !context.peers.wasPaused(context.configuration.heartbeat, context.now)
        let wasSuspectedFalsely: Bool? = context.updateLink(process.tag) { link, now in
            if isBulk { link.detector.recordBulk(now: now) }
            if let timeout, isSettled { link.timer.record(transportTimeout: timeout) }
            return link.recordPacket(isDirect: true, now: now)
        }
        if wasSuspectedFalsely == true { context.statistics.falseSuspicions += 1 }
    }

    mutating func submit(_ command: Command) throws(SubmitError) -> Ticket {
        let ticket: Ticket = try pipeline.enqueue(command, context)
        // A command that can share a signature with others waits for the end of the turn.
        if !command.signature.isEmpty { drive { $0.tickRequests(&$1) } }
        return ticket
    }

    mutating func refuseFinalCommands() { pipeline.refuseFinalCommands(&context) }

    private mutating func sendUnsigned() {
        if pipeline.hasUnsigned { drive { $0.tickRequests(&$1) } }
    }

    mutating func read(_ level: ReadLevel, after position: Position) -> Ticket {
        drive { $0.read(level, after: position, &$1) }
    }

    mutating func finishWrite(_ id: UInt64, _ outcome: StorageWrite.Outcome) {
        let wasHalted: Bool = context.log.isHalted
        guard context.role != .left,
            context.log.finishWrite(id, outcome, now: context.now)
        else { return }
        guard outcome == .stored else { return pipeline.failRequests(with: .noStore, &context) }
        if wasHalted { resumeAfterPause() }
        election.didStore(&context)
        drive { $0.didStore(&$1) }
    }

    mutating func expel(_ process: ProcessID) { membership.expel(process, &context) }

    mutating func retire(_ nodes: Set<NodeID>) {
        guard let view = context.view else { return }
        let servers: [UInt64] = context.log.required.filter(\.hasServers).flatMap(\.tags)
        context.retired = (servers + view.reservations.ranks.map(\.voter)).filter { voter in
            // order: only tested for a match
            nodes.contains { $0.owns(voter) }
        }
    }

    mutating func resignAsServer() { context.resignAsServer() }

    mutating func leave(_ reason: LeaveReason) {
        sendUnsigned()
        guard context.role != .left, departure == nil else { return }
        guard context.log.isMember, !context.log.isHalted else { return end(with: .left(reason)) }
        guard context.view?.members.count ?? 0 > 1 else {
            hasLeftUnconfirmed = true
            return end(with: .left(reason))
        }
        if !context.isLeading { election.withdraw() }
        merges.cancel()
        pipeline.failRequests(with: .notJoined, &context)
        departure = Departure(reason: reason, now: context.now)
        tickDeparture()
    }

    /// Makes the members that are heard the primary view, whatever was required before.
    mutating func adoptPrimary() { proposeAdoption(until: context.now + Timeout.adoption) }

    /// Lowers this process's rank until it wakes, so that the others win a tie without it.
    mutating func setSleeping(_ isSleeping: Bool) { context.setSleeping(isSleeping) }

    /// Whether this process is about to sleep, and would take along a vote that the others need.
    var owesPrimaryRole: Bool {
        guard context.isAsleep, context.role != .left, let view = context.view, view.primary,
            view.voters.count > 1
        else { return false }
        let isLowered: Bool = view.member(tag: context.me.tag)?.ability == context.ability
        guard !isLowered else { return !context.log.isViewCommitted }
        return view.voters[0] == context.me.voter
            || view.reservations.thirdVote != nil && view.isVoter(context.me)
    }

    private mutating func proposeAdoption(until end: Instant) {
        adoption = nil
        guard context.log.genesis != nil, context.role != .left, departure == nil,
            context.role != .joining || context.log.isResumed,
            !(context.isPrimary && context.isUsable)
        else { return }
        adoption = min(context.now + Timeout.vetoedAdoption, end)..<end
        let limit: Duration = context.detection.longest
        let members: [Member] =
            (context.view?.members ?? []).filter {
                context.peers[$0.process.tag].map { context.now - $0.lastHeard < limit } ?? false
            } + [context.view?.member(tag: context.me.tag) ?? context.newMember]
        let proof: [Epoch] = context.view.map { [$0.epoch] } ?? []
        propose(Proposal(.suspicion, members: members, proof: proof, isAdoption: true))
    }

    // MARK: Timers

    func isDue(at time: Instant) -> Bool { hasInput || due.map { $0 <= time } ?? false }

    mutating func tick() {
        (lastTick, hasInput) = (context.now, false)
        if context.log.detectHang(now: context.now) {
            pipeline.failRequests(with: .noStore, &context)
        }
        guard context.role != .left, !context.log.isHalted else { return }
        drive { $0.commitDeferred(&$1) }
        guard context.role != .left else { return }
        monitor.tick(&context)
        joiner.askNext(&context)
        tickLeader()
        tickRole()
        if joiner.recovery == nil { tickFollower() } else { tickRecovery() }
        if election.isRunning {
            perform(election.tick(prefersQuorum: joiner.prefersQuorum(context), &context))
        }
        perform(joiner.tick(&context))
        tickMerges()
        if let branch = pendingBranch.tick(&context) { merge(pending: branch, of: context.me) }
        server.tick(&context)
        // A branch that is being merged must not make the winner's members start others.
        if joiner.target == nil { Beacons.tick(&context) }
        auditor.tick(&context)
        relays.tick(&context)
        drive { $0.tickRequests(&$1) }
        tickDeparture()
        assert(context.isLeading == (pipeline.leader != nil))
        assert(!context.isLeading || context.view?.leader == context.me)
    }

    mutating func poll(into output: inout ConsensusOutput) -> Instant? {
        guard exchange(&isPollDue, with: false) else { return due }
        sendUnsigned()
        if context.role != .left {
            pipeline.flush(&context)
            context.store()
        }
        context.drain(into: &output)
        pipeline.isFrozen = isFrozen
        // A deadline in the past would look like a pause.
        due = deadline.map { max($0, context.now) }
        return due
    }

    private var deadline: Instant? {
        guard context.role != .left else { return nil }
        if context.log.isHalted { return context.log.writeDeadline }
        if pipeline.hasDeferredCommit { return context.now }
        let nextTick: Instant = lastTick + Timeout.tick
        let isChanging: Bool =
            context.isLeading && (!context.log.isViewCommitted || membership.hasRequests)
        // No entry is appended while a merge is planned.
        if election.isPlanning { return lastTick + Timeout.shortestTick }
        if election.isRunning || departure != nil || isChanging { return nextTick }
        var next: Instant = min(max(viewDeadline, nextTick), merges.rehearsalDeadline(context))
        if let leader = pipeline.leader?.deadline(context) {
            next = min(next, leader, Beacons.deadline(context))
        }
        if context.view != nil, context.role != .joining, joiner.recovery == nil {
            let isWaiting: Bool = !context.isLeading && election.awaitsInstall(context)
            next = min(next, monitor.nextCheck(isWaiting: isWaiting, context))
            if !context.isLeading, context.role != .leader {
                next = min(next, monitor.nextRandomProbe)
            }
        }
        next = min(next, auditor.deadline(context), relays.nextRetry, monitor.nextExpiry)
        next = min(next, pipeline.requestDeadline(nextTick: nextTick, context))
        if let write = context.log.writeDeadline { next = min(next, write) }
        // Work that is due and cannot be done must not make the owner spin.
        return next < .distantFuture ? max(next, lastTick + Timeout.shortestTick) : nil
    }

    /// When a catch-up, a merge, a campaign or a learner needs attention.
    private var viewDeadline: Instant {
        var next: Instant = min(joiner.deadline(context), merges.deadline(context))
        next = min(next, pendingBranch.nextOffer, membership.deadline(context), preview.deadline)
        if let adoption { next = min(next, adoption.lowerBound) }
        if let recovery = joiner.recovery { return min(next, recovery.nextTick(now: context.now)) }
        guard context.view != nil else { return next }
        if context.log.promised > context.log.epoch,
            context.isLeading || election.awaitsInstall(context)
        {
            next = min(next, election.installDeadline(context))
        }
        return min(next, election.campaignAt ?? .distantFuture)
    }

    private mutating func tickLeader() {
        guard context.isLeading, let view = context.view else { return }
        drive { $0.tickLeader(&$1) }
        membership.tick(&context)
        guard !election.isRunning, joiner.target == nil,
            let suspects = pipeline.leader?.suspects(&context)
        else { return }
        // A leader that has promised another view waits for it, because its own would undo that one.
        let now: Instant = context.now
        let hasPromisedAway: Bool = context.log.promised > view.epoch
        guard departure == nil, !hasPromisedAway || now > election.installDeadline(context) else {
            return
        }
        let wantsChange: Bool =
            hasPromisedAway || membership.isChangeDue(now: now)
            || pipeline.leader?.needsNewView(context) == true
            || MembershipManager.areVotersOutdated(in: view, context)
        guard !suspects.isEmpty || wantsChange && membership.mayChangeView(now: now) else { return }
        propose(membership.proposal(after: view, without: suspects, context))
    }

    private mutating func tickFollower() {
        guard let view = context.view, context.role == .member, !context.isLeading
        else { return }
        monitor.probeRandomMember(&context)
        guard !election.isRunning, joiner.target == nil else { return }
        guard context.log.isMember else {
            // The log was learned, but its leader has not admitted this process.
            if context.now - context.log.viewSince > Timeout.admission {
                campaign(with: [])
            }
            return
        }
        guard let leader = view.leader, !election.awaitsInstall(context)
        else { return }
        let isSuspected: Bool =
            Probing.watch(leader, vouching: context.timeout(.vouching, for: leader), &context)
            || context.peers.isDistrusted(leader.tag)
        // Any member may form a view, but the first server takes it over at once.
        if view.hasServers, !view.isVoter(leader), view.voters[0] == context.me.voter,
            !isSuspected, context.isUsable, departure == nil,
            election.acceptsHandover(of: view, context)
        {
            return propose(Proposal(takeoverOf: view))
        }
        guard election.takeTurn(against: leader, isSuspected: isSuspected, context) else { return }
        campaign(with: view.members.filter { $0.process != leader })
    }

    private mutating func tickMerges() {
        context.fetchedPages.expire(now: context.now)
        preview.tick(&context)
        guard merges.hasWork else { return }
        let head: UInt64 = context.log.head
        let proposal: Proposal? = merges.tick(mergeStatus, &context)
        // A leader that is alone and has no disk hears nothing else that would commit the staged pages.
        if context.log.head > head { drive { $0.updateCommit(&$1) } }
        if let proposal { propose(proposal) }
    }

    private mutating func tickRecovery() {
        let mayCampaign: Bool =
            !election.isRunning && context.now >= election.installDeadline(context)
        if let members = joiner.tickRecovery(mayCampaign: mayCampaign, &context) {
            campaign(with: members)
        }
    }

    /// Repeats an adoption, or gives up the deciding vote before a sleep.
    private mutating func tickRole() {
        if adoption?.upperBound ?? .distantFuture <= context.now { adoption = nil }
        guard !election.isRunning, departure == nil else { return }
        if let adoption, adoption.contains(context.now) {
            proposeAdoption(until: adoption.upperBound)
        } else if owesPrimaryRole, context.isUsable, let view = context.view {
            propose(Proposal(takeoverOf: view))
        }
    }

    private mutating func tickDeparture() {
        guard var running = departure, context.view != nil else { return }
        let successors: [ProcessID]? =
            election.isRunning ? nil : pipeline.leader?.successors(context)
        if running.tick(successors: successors, &context) {
            hasLeftUnconfirmed = context.log.isMember || !context.log.isViewCommitted
            end(with: .left(running.reason))
        } else {
            departure = running
        }
    }

    /// Discounts the silence of all peers, because this process could not listen.
    private mutating func resumeAfterPause() {
        let now: Instant = context.now
        context.statistics.pauses += 1
        context.peers.resume(now: now)
        context.log.resume(now: now)
        pipeline.resume(now: now)
        election.resume(now: now)
        joiner.resume(now: now)
        merges.cancel()
        due = nil
    }

    // MARK: Messages

    mutating func receive(_ bytes: RawSpan, from process: ProcessID) {
        guard context.role != .left, !context.log.isHalted else { return }
        guard let (header, message) = try? Message.decode(bytes) else {
            return context.statistics.malformed += 1
        }
        let inbound: Inbound = Inbound(message: message, header: header, sender: process)
        guard admit(inbound) else { return Beacons.dismiss(inbound, &context) }
        context.statistics.received += 1
        context.peers.add(process, view: context.view, now: context.now)
        if process.isDurable {
            let now: Instant = context.now
            context.peers.update(process.tag) { $0.recordDiskDelay(header.diskDelay, now: now) }
        }
        route(inbound)
    }

    private mutating func admit(_ inbound: Inbound) -> Bool {
        let isValid: Bool = inbound.isAddressed(context) && !election.isTooHigh(inbound.epoch)
        if !isValid { context.statistics.misdirected += 1 }
        return isValid
    }

    /// Passes on the messages that need not come from the current view.
    private mutating func route(_ inbound: Inbound) {
        let (process, epoch, now): (ProcessID, Epoch, Instant) = (
            inbound.sender, inbound.epoch, context.now
        )
        if context.peers.recordMessage(inbound, now: now) {
            context.statistics.falseSuspicions += 1
        }
        election.observe(epoch)
        switch inbound.message {
        case .reject(let promised, _) where epoch == context.view?.epoch && promised > epoch:
            pipeline.recordRejection(by: process)
            perform(election.receive(inbound, electionStatus, &context))
        case .prevote, .would, .prepare, .promise, .reject:
            perform(election.receive(inbound, electionStatus, &context))
        case .offer(.manifest) where election.isFetching(from: process),
            .entries where election.isFetching(from: process):
            perform(election.receive(inbound, electionStatus, &context))
        case .page where merges.isFetching(from: process),
            .offer(.manifest) where merges.isFetching(from: process):
            if let proposal = merges.receive(inbound, mergeStatus, &context) { propose(proposal) }
        case .offer, .entries, .chunk, .page:
            guard joiner.source != process else {
                return perform(joiner.receive(inbound, &context))
            }
            if preview.source == process { preview.receive(inbound, &context) }
        case .preview(let join):
            guard merges.awaits(process) else { break }
            let isNear: Bool = server.preview(join, to: process, &context)
            merges.recordPreview(of: process, isNear: isNear, now: now)
        case .preparation(let notice):
            guard !context.peers.isDistrusted(process.tag) else { break }
            preview.receive(notice, from: process, &context)
            _ = merges.receive(inbound, mergeStatus, &context)
        case .pageRequest(let digests): sendPages(digests, to: process)
        case .planning where epoch == context.log.promised && epoch.proposer == process.tag:
            election.extendWait(now: now)
        case .install(let install): receive(install, of: epoch, from: process)
        case .installed, .propose, .reply: drive { $0.receive(inbound, &$1) }
        case .join(let join): receive(join, from: process)
        case .chunkRequest(let request):
            pipeline.recordProgress(of: process, now: now)
            membership.recordProgress(of: process, now: now)
            merges.recordPreview(of: process, now: now)
            server.receive(request, from: process, &context)
        case .fetch(let first, let hash):
            guard first > 0, context.view != nil else { break }
            pipeline.recordProgress(of: process, now: now)
            server.receiveFetch(after: .init(index: first - 1, hash: hash), from: process, &context)
        case .leave: membership.receiveLeave(of: process, context)
        case .leaveAnswer: if let reason = departure?.reason { end(with: .left(reason)) }
        case .kicked: receiveKicked(inbound)
        case .beacon(let beacon): receive(beacon, from: process)
        case .branch(let branch) where branch.nonce == 0 && context.view?.contains(process) == true:
            merge(pending: branch, of: process)
        case .mergeOffer, .branch, .draft, .mergeEnd:
            if let proposal = merges.receive(inbound, mergeStatus, &context) { propose(proposal) }
        case .head(let head): auditor.receive(head, &context)
        case .relay(let relay):
            guard let inner = relays.receive(relay, from: process, &context), admit(inner) else {
                break
            }
            relays.didAccept(relay, from: inner.sender, through: process, &context)
            route(inner)
        case _ where inbound.isInView(context): routeInView(inbound)
        case .heartbeat(let beat) where epoch == joiner.target && epoch == context.log.promised:
            // The answer keeps this process in the promised view while it catches up.
            Follower.answer(beat, from: process, epoch: epoch, &context)
        case .heartbeat
        where epoch == context.log.promised
            && context.peers[epoch.proposer]?.detector.isQueued(now: now) == true:
            // The promised view exists, and its INSTALL is probably in the data that is arriving.
            election.extendWait(now: now)
        case .probe(let probe) where probe.target == context.me.tag:
            merges.receiveKeepAlive(probe.nonce, from: process, now: now)
            monitor.receive(inbound, &context)
        default: Beacons.answer(process, &context)
        }
    }

    private mutating func routeInView(_ inbound: Inbound) {
        let process: ProcessID = inbound.sender
        let isFromLeader: Bool = process.tag == inbound.epoch.proposer
        if isFromLeader { context.peers.recordResponse(of: process, now: context.now) }
        switch inbound.message {
        case .handover(let successor) where isFromLeader && successor == context.me.tag:
            guard let view = context.view, context.log.isActive, !election.isRunning,
                departure == nil, election.acceptsHandover(of: view, context)
            else { return }
            return propose(Proposal(handoverOf: view, by: process))
        case .probe, .probeRequest:
            return monitor.receive(inbound, &context)
        case .probeAnswer(let answer):
            if answer.target == process.tag { pipeline.recordResponse(of: process, &context) }
            guard monitor.receive(answer: answer, inbound, &context) else { return }
            relays.consider(process, for: answer.target, isElecting: election.isRunning, &context)
        case .heartbeatAnswer(let answer) where context.isLeading: election.observe(answer.promised)
        default: break
        }
        drive { $0.receive(inbound, &$1) }
    }

    private mutating func sendPages(_ digests: [Digest], to process: ProcessID) {
        pipeline.recordProgress(of: process, now: context.now)
        membership.recordProgress(of: process, now: context.now)
        merges.didServePages(to: process, now: context.now)
        if process == context.view?.leader { pendingBranch.didServePages() }
        merges.recordPreview(of: process, now: context.now)
        let branches: [Message.Branch] =
            merges.handedBranches + [context.log.pendingBranch].compactMap(\.self)
        server.receive(digests, from: process, branches: branches, &context)
    }

    private mutating func receive(_ join: Message.Join, from process: ProcessID) {
        guard context.log.isMember, !context.peers.isDistrusted(process.tag) else { return }
        let isCommitted: Bool = context.log.isViewCommitted
        if context.view?.contains(process) == true
            || !isCommitted && pipeline.leader?.isOutsideVoter(process) == true
        {
            // The view may need this process's vote in order to commit.
            pipeline.recordProgress(of: process, now: context.now)
            server.offer(for: join, to: process, &context)
        } else if !context.isLeading {
            joiner.redirect(process, &context)
        } else if isCommitted, departure == nil, membership.admit(join, of: process, &context) {
            server.teach(join, to: process, &context)
        }
    }

    private mutating func receive(
        _ install: Message.Install,
        of epoch: Epoch,
        from leader: ProcessID
    ) {
        guard let next = election.accept(install, of: epoch, from: leader, &context) else { return }
        guard context.view?.epoch != epoch else {
            // A learner may have received the view's entry before this message.
            if joiner.isLearning(from: leader), next.contains(context.me) {
                if let merge = install.merge, context.log.chain.accepts(merge) {
                    context.log.append(merge)
                }
                adopt(next)
                if context.log.isViewCommitted { context.emit(.viewUsable(next)) }
            }
            return election.sendInstalled(to: leader, &context)
        }
        // A learner that has followed the log past this view has left it behind. Only a newcomer
        // may start again on another branch.
        let mayGoBack: Bool = context.role == .joining
        guard mayGoBack || context.log.epoch < epoch else { return }
        election.extendWait(now: context.now)
        guard joiner.target != epoch else { return }
        let start: UInt64 = install.previous.index
        guard context.log.chain.holds(start, install.previousHash),
            start >= context.log.replica.applied.index
        else {
            let fetched: CatchUp? = preview.take(from: leader)
            return perform(joiner.catchUp(to: install, from: leader, after: fetched, &context))
        }
        context.discard(after: start, for: DiscardTracker.Branch(install: install))
        context.log.truncate(after: start)
        follow(install, of: leader)
    }

    private mutating func receiveKicked(_ inbound: Inbound) {
        let isListed: Bool = context.view?.contains(inbound.sender) == true
        let isLeader: Bool = inbound.epoch.proposer == inbound.sender.tag
        // A suspended process has no leader, and a later view of its history has removed it.
        let isSuccessor: Bool =
            isLeader && context.role == .suspended && inbound.epoch > context.log.epoch
        if isSuccessor || isListed && inbound.sender.tag == context.log.epoch.proposer {
            end(with: .left(.kicked))
        } else if isLeader, !isListed, context.isLeading {
            // Another branch has removed this process, and will not merge with one that it leads.
            leave(.kicked)
        }
    }

    private mutating func receive(_ beacon: Message.Beacon, from process: ProcessID) {
        guard beacon.epoch.proposer == process.tag, !context.peers.isDistrusted(process.tag) else {
            return
        }
        let promised: Epoch = context.log.promised
        // Beacons go only to non-members, so the promised view was formed without this process.
        if process.tag == promised.proposer, beacon.epoch >= promised {
            election.endWait(now: context.now)
        }
        // A view may have listed a learner that never installed it, and its leader may be the only contact.
        if context.role == .joining, joiner.hasContacts, !joiner.knows(process) {
            joiner.add(process, now: context.now)
        }
        guard let view = context.view, context.log.isMember else { return }
        if view.rank(of: process.tag) != nil {
            let isDropped: Bool = process == view.leader && beacon.epoch > max(view.epoch, promised)
            if isDropped { campaign(with: []) }
        } else if context.peers.isReachable(process) {
            merges.meet(process, mergeStatus, &context)
        }
    }

    // MARK: Actions

    private var isFrozen: Bool { election.isRunning || merges.isFrozen }

    private var electionStatus: Election.Status {
        Election.Status(hasLiveLeader: hasLiveLeader, prefersQuorum: joiner.prefersQuorum(context))
    }

    private var mergeStatus: MergeNegotiator.Status {
        let isSteady: Bool =
            pipeline.leader?.hasQuorum == true && !election.isRunning && departure == nil
            && context.isUsable
        return MergeNegotiator.Status(isElecting: election.isRunning, isSteady: isSteady)
    }

    /// Runs a step of the pipeline, which may commit the view or apply this process's removal.
    @inline(__always) private mutating func drive<Value>(
        _ step: (inout CommandPipeline, inout Context) -> Value
    ) -> Value {
        let wasCommitted: Bool = context.log.isViewCommitted
        pipeline.isFrozen = isFrozen
        let value: Value = step(&pipeline, &context)
        if context.role == .left {
            stop()
        } else if !wasCommitted, context.log.isViewCommitted, context.log.isMember {
            merges.didCommitView()
            context.peers.hurryBeacons(now: context.now)
        }
        return value
    }

    private mutating func perform(_ actions: [Election.Action]) {
        for action in actions {
            switch action {
            case .stopCatchUp: joiner.stopCatchUp()
            case .stopInstalling:
                if joiner.target != nil || !joiner.mayJoin(context) { joiner.stopCatchUp() }
            case .abandoned: if merges.verdict == .won { merges.fail(&context) }
            case .lead(let install, let proposal):
                guard let view = install.view else { break }
                if install.merge != nil { merges.didMerge(into: view, &context) }
                adopt(view)
                pipeline.lead(view, install: install, outside: proposal.outside, &context)
                server.push(before: view, promises: proposal.promises, &context)
                drive { $0.updateCommit(&$1) }
            }
        }
    }

    private mutating func perform(_ actions: [CatchUp.Action]) {
        for action in actions {
            switch action {
            case .cancel, .redirect, .restored, .diverge: break
            case .learned(let epoch): election.withdraw(below: epoch)
            case .otherRoom: if context.role == .joining { end(with: .refused(.otherRoom)) }
            case .refused(let refusal):
                if context.role == .joining || joiner.prefersQuorum(context) {
                    end(with: .refused(refusal))
                } else if refusal == .buried {
                    end(with: .left(.kicked))
                }
            case .switchBranch(let log, let base, let install, let leader):
                let fork: UInt64 = context.log.chain.fork(from: log)
                context.discard(after: fork, for: .init(install: install, state: base, log: log))
                context.log.switchBranch(to: log, base: base, showsOld: context.role != .joining)
                context.fetchedPages = PageCache()
                follow(install, of: leader)
            case .switchState(let replica, let install, let leader):
                guard let view = replica.view else { break }
                let start: UInt64 = context.log.chain.base.index
                context.discard(after: start, for: .init(install: install, state: replica))
                context.log.restore(replica, isLearner: false)
                context.fetchedPages = PageCache()
                context.emit(.stateReplaced(replica.applied))
                if let merge = install.merge, let record = install.mergeRecord {
                    context.emit(.merged(MergeReport(record: record, position: merge.position)))
                }
                adopt(view)
                context.emit(.viewUsable(view))
                election.sendInstalled(to: leader, &context)
            }
        }
    }

    // MARK: Changing views

    private mutating func campaign(with others: [Member]) {
        guard !election.isRunning, departure == nil, context.role != .left else { return }
        let members: [Member] =
            others + (others.contains { $0.process == context.me } ? [] : [context.newMember])
        merges.cancel()
        context.statistics.attempts += 1
        let proposal: Proposal = Proposal(.suspicion, members: members)
        perform(election.campaign(proposal, prefersQuorum: joiner.prefersQuorum(context), &context))
    }

    private mutating func propose(_ proposal: Proposal) {
        membership.didPropose()
        if proposal.reason != .merge { merges.cancel() }
        context.statistics.attempts += 1
        perform(election.propose(proposal, &context))
    }

    private mutating func merge(pending branch: Message.Branch, of process: ProcessID) {
        if let proposal = merges.receive(pending: branch, from: process, mergeStatus, &context) {
            propose(proposal)
        }
    }

    /// Writes another leader's view at the end of the log, and confirms it.
    private mutating func follow(_ install: Message.Install, of leader: ProcessID) {
        guard let view = install.view else { return }
        context.log.append(install.entry)
        if let merge = install.merge { context.log.append(merge) }
        adopt(view)
        election.sendInstalled(to: leader, &context)
        if view.departed.contains(context.me), departure == nil { end(with: .left(.kicked)) }
    }

    /// Makes a view current; every component drops the work that belonged to the last one.
    private mutating func adopt(_ view: View) {
        let (old, isMember): (View?, Bool) = (context.view, view.contains(context.me))
        context.log.install(view, now: context.now)
        context.statistics.views += 1
        pipeline.didInstallView(&context)
        election.didInstallView()
        if isMember, view.primary { adoption = nil }
        joiner.didInstall(isMember: isMember)
        membership.didInstall(view, context)
        merges.cancel()
        auditor.didInstallView(now: context.now)
        monitor.didInstall(view, after: old, &context)
        context.emit(.viewInstalled(view))
        if isMember || context.role == .leader {
            context.become(.member)
        }
        drive { $0.retryRequests(&$1) }
    }

    private mutating func end(with event: ConsensusEvent) { drive { $0.end(with: event, &$1) } }

    /// Drops all work, because this process has left.
    private mutating func stop() {
        (membership, departure) = (MembershipManager(), nil)
        election.cancel()
        merges = MergeNegotiator(now: context.now)
        preview = MergePreview()
        joiner.stop()
    }
}
