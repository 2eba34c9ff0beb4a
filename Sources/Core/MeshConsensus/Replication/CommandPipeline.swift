import MeshWire

/// Takes commands and reads from their submission through the log to their answers.
struct CommandPipeline: Sendable {
    /// Whether a leader must not sequence, because its view is being replaced.
    var isFrozen: Bool = false
    /// `nil` unless this process leads.
    private(set) var leader: Leader?
    private var sequencer: Sequencer = Sequencer()
    private var reads: ReadQueue = ReadQueue()
    private var follower: Follower
    private var requests: RequestTracker = RequestTracker()

    init(now: Instant) { follower = Follower(now: now) }

    var hasDeferredCommit: Bool { follower.hasDeferredCommit }
    var hasUnsigned: Bool { requests.hasUnsigned }
    var summary: String {
        requests.summary + (leader == nil ? "" : "; leading: \(sequencer.summary)")
    }

    /// Returns when ``tickRequests(_:)`` has something to do; `nextTick` is the earliest answer.
    func requestDeadline(nextTick: Instant, _ context: Context) -> Instant {
        guard !requests.isIdle else { return .distantFuture }
        return min(requests.refusalDeadline(context), sendDeadline(nextTick: nextTick, context))
    }

    private func sendDeadline(nextTick: Instant, _ context: Context) -> Instant {
        guard context.log.isMember else { return .distantFuture }
        guard context.isLeading else {
            return otherLeader(context).map { requests.deadline(for: $0, context) }
                ?? .distantFuture
        }
        guard isAdmitting(context) else { return .distantFuture }
        // A command in the log waits for its commit, not for a timer.
        guard requests.dueCommands(for: sequencer, context).isEmpty else { return nextTick }
        return requests.readDeadline(within: Timeout.leaderReadRetry, context)
    }

    // MARK: Roles

    mutating func lead(
        _ view: View,
        install: Message.Install,
        outside: [ProcessID],
        _ context: inout Context
    ) {
        assert(leader == nil)
        leader = Leader(view, install: install, outside: outside, &context)
        context.isLeading = true
    }

    mutating func resign(_ context: inout Context) {
        (leader, sequencer, reads, context.isLeading) = (nil, Sequencer(), ReadQueue(), false)
    }

    mutating func didInstallView(_ context: inout Context) {
        resign(&context)
        follower.didInstallView()
        requests.didInstallView(context)
    }

    mutating func resume(now: Instant) {
        leader?.resume(now: now)
        requests.resume(now: now)
    }

    /// Ends this process's part in the room; its requests fail before `event` tells why.
    mutating func end(with event: ConsensusEvent, _ context: inout Context) {
        guard context.become(.left) else { return }
        resign(&context)
        requests.failAll(with: .notJoined, &context)
        context.emit(event)
    }

    // MARK: Requests of this process

    mutating func enqueue(_ command: Command, _ context: Context) throws(SubmitError) -> Ticket {
        try requests.add(command, context)
    }

    mutating func read(_ level: ReadLevel, after: Position, _ context: inout Context) -> Ticket {
        guard !context.log.isHalted || level == .local else {
            let ticket: Ticket = requests.takeTicket()
            context.emit(.readRefused(ticket, .noStore))
            return ticket
        }
        let ticket: Ticket = requests.addRead(level, after: after, now: context.now)
        tickRequests(&context)
        requests.completeReached(&context)
        if context.role == .suspended { refuseReads(&context) }
        return ticket
    }

    mutating func refuseReads(_ context: inout Context) {
        requests.refuseUnconfirmedReads(&context)
    }

    mutating func refuseFinalCommands(_ context: inout Context) {
        requests.refuseFinalCommands(dueBy: .distantFuture, &context)
    }

    mutating func failRequests(with error: SubmitError, _ context: inout Context) {
        requests.failAll(with: error, &context)
    }

    mutating func retryRequests(_ context: inout Context) {
        requests.restart(now: context.now)
        tickRequests(&context)
    }

    /// Passes the requests that are due to the leader.
    mutating func tickRequests(_ context: inout Context) {
        requests.sign(context)
        requests.refuseOverdue(&context)
        guard !requests.isIdle, context.log.isMember else { return }
        requests.failForgotten(&context)
        if let leader = otherLeader(context) { return requests.send(to: leader, &context) }
        guard isAdmitting(context) else { return }
        let floor: UInt64 = requests.floor(context)
        for command in requests.dueCommands(for: sequencer, context) {
            order(command, floor: min(floor, command.sequence), of: nil, &context)
        }
        let retry: ClosedRange<Duration> = Timeout.leaderReadRetry...Timeout.leaderReadRetry
        for nonce in requests.takeDueReads(retry: retry, context) {
            admitRead(nonce, of: nil, &context)
        }
    }

    private func otherLeader(_ context: Context) -> ProcessID? {
        !context.isLeading && (context.log.isActive || context.log.isViewCommitted)
            && !requests.retryGuard.blocksRetries(context)
            ? context.view?.leader : nil
    }

    // MARK: Messages

    /// Takes a message of replication; all but PROPOSE, REPLY and INSTALLED must come from the view.
    mutating func receive(_ inbound: Inbound, _ context: inout Context) {
        let process: ProcessID = inbound.sender
        let isFromLeader: Bool = process.tag == inbound.epoch.proposer
        var mayCommit: Bool?
        switch inbound.message {
        case .propose(let floor, let command): receive(command, floor: floor, inbound, &context)
        case .reply(let reply): requests.receive(reply, &context)
        case .readIndex(let nonce): admitRead(nonce, of: process, &context)
        case .readAnswer(let nonce, let position):
            requests.confirmRead(nonce, at: position)
            requests.completeReached(&context)
        case .heartbeat(let heartbeat) where isFromLeader:
            context.peers.leaderHasQuorum = heartbeat.hasQuorum
            if context.log.isActive {
                commit(through: min(heartbeat.commit, context.log.head), &context)
            }
            guard !inbound.has(MessageHeader.notice) else { break }
            Follower.answer(heartbeat, from: process, epoch: context.log.epoch, &context)
        case .append(let append) where isFromLeader && context.log.isActive:
            receive(append, inbound, &context)
        case .heartbeatAnswer(let answer) where context.isLeading:
            if leader?.receive(answer, from: process, &context) == true { updateCommit(&context) }
            completeReads(&context)
        case .installed(let index, let hash) where inbound.epoch == context.log.epoch:
            mayCommit = leader?.receiveInstalled(index, hash: hash, from: process, &context)
        case .acknowledgment(let index, let stored):
            mayCommit = leader?.acknowledge(index, stored: stored, from: process, &context)
        case .missing(let index): leader?.receiveGap(at: index, from: process, &context)
        default: break
        }
        if mayCommit == true { updateCommit(&context) }
    }

    // MARK: Leading

    mutating func tickLeader(_ context: inout Context) { leader?.tick(&context) }

    private mutating func receive(
        _ command: Command,
        floor: UInt64,
        _ inbound: Inbound,
        _ context: inout Context
    ) {
        guard context.log.isMember,
            let origin = context.view?.member(origin: command.origin)?.process
        else { return }
        guard context.isLeading else {
            // The command is forwarded once, and the leader answers its origin.
            let flag: UInt16 = MessageHeader.forwarded
            guard !inbound.has(flag), let leader = context.view?.leader, leader != inbound.sender
            else { return }
            return context.send(.propose(floor: floor, command), to: leader, flags: flag)
        }
        guard context.isUsable else { return }
        order(command, floor: floor, of: origin, &context)
        var last: CommandKey = CommandKey(command)
        while let next = sequencer.takeHeld(after: last, context) {
            last = CommandKey(next)
            order(next, floor: next.sequence, of: origin, &context)
        }
    }

    /// Queues a read of a member, or of this process if that is `nil`.
    private mutating func admitRead(
        _ nonce: UInt64,
        of process: ProcessID?,
        _ context: inout Context
    ) {
        guard isAdmitting(context), let last = leader?.sequence else { return }
        let applied: Position = context.log.replica.applied
        guard reads.add(.init(process: process, nonce: nonce, at: applied, heartbeat: last &+ 1))
        else { return }
        leader?.confirmReads()
        if leader?.isAlone == true { completeReads(&context) }
    }

    mutating func recordResponse(of process: ProcessID, _ context: inout Context) {
        leader?.recordResponse(of: process, &context)
    }

    mutating func recordProgress(of process: ProcessID, now: Instant) {
        leader?.recordProgress(of: process, now: now)
    }

    mutating func recordRejection(by process: ProcessID) { leader?.recordRejection(by: process) }

    /// Commits what a quorum holds, and answers the requests that waited for it.
    mutating func updateCommit(_ context: inout Context) {
        guard context.log.isActive, let index = leader?.commitIndex(context) else { return }
        commit(through: index, &context)
        answerWaiters(&context)
        leader?.dismissOutsiders(&context)
    }

    private func isAdmitting(_ context: Context) -> Bool {
        context.isLeading && !isFrozen && !context.isLeaving && context.isUsable
    }

    private mutating func order(
        _ command: Command,
        floor: UInt64,
        of process: ProcessID?,
        _ context: inout Context
    ) {
        // A final command that is kept out of the log can still be refused for certain.
        let mayCommit: Bool = !command.requiresPrimary || leader?.hasQuorum == true
        let decision: Sequencer.Decision = sequencer.order(
            command,
            floor: floor,
            of: process,
            isAdmitting: mayCommit && isAdmitting(context),
            isSubmitted: { requests.command($0) != nil },
            &context
        )
        switch decision {
        case .pending: break
        case .applied: answerWaiters(&context)
        case .refused(let status):
            guard let process else { return requests.refuse(command.sequence, status, &context) }
            Sequencer.reply(status, to: process, sequence: command.sequence, &context)
        case .appended(let position):
            if process == nil { requests.didSend(command.sequence) }
            if process == nil, command.isAnsweredWhenSequenced {
                requests.didSequence(command.sequence, at: position, &context)
            }
            updateCommit(&context)
        }
    }

    private mutating func answerWaiters(_ context: inout Context) {
        guard context.log.isViewCommitted, let heldByAll = leader?.heldByAll else { return }
        sequencer.answerWaiters(heldByAll: heldByAll, &context)
        requests.completeApplied(heldByAll: heldByAll, &context)
        completeReads(&context)
    }

    private mutating func completeReads(_ context: inout Context) {
        guard !reads.isEmpty, context.isUsable else { return }
        for read in reads.take(where: { leader?.isConfirmed(by: $0, context) == true }) {
            guard let process = read.process else {
                requests.confirmRead(read.nonce, at: read.at)
                continue
            }
            context.send(.readAnswer(nonce: read.nonce, read.at), to: process)
        }
        requests.completeReached(&context)
    }

    // MARK: Following

    private mutating func receive(
        _ received: Message.Append,
        _ inbound: Inbound,
        _ context: inout Context
    ) {
        var first: Message.Append = received
        let isWhole: Bool =
            !inbound.has(MessageHeader.elided)
            || first.restorePayloads(of: Origin(context.me), from: requests.command)
        if !context.configuration.verifiesOwnCommands {
            first.trustCommands(of: Origin(context.me), equalTo: requests.command)
        }
        var next: Message.Append? =
            follower.admit(first, isWhole: isWhole, from: inbound.sender, &context) ? first : nil
        while let append = next {
            if let index = follower.extendLog(with: append, &context) {
                commit(through: index, &context)
            }
            next = follower.takeEarly(context)
        }
    }

    mutating func commitDeferred(_ context: inout Context) {
        if let index = follower.takeDeferredCommit(context) { commit(through: index, &context) }
    }

    mutating func didStore(_ context: inout Context) {
        follower.didStore(isMember: context.log.isMember)
        updateCommit(&context)
    }

    /// Sends the entries and the acknowledgment that the inputs since the last call have made due.
    mutating func flush(_ context: inout Context) {
        leader?.replicate(&context)
        follower.acknowledge(&context)
    }

    // MARK: Applying

    mutating func applyCommitted(_ context: inout Context) {
        let estranged: [ProcessID] = context.log.shownEstranged
        if context.log.revealCommittedView() {
            context.emit(.stateReplaced(context.log.replica.applied))
        }
        while let (entry, effect) = context.log.applyNext() {
            sequencer.didApply(entry)
            switch effect {
            case .view(let view):
                guard view.departed.contains(context.me), !context.isLeaving else { break }
                return end(with: .left(.kicked), &context)
            case .merge(let record):
                context.statistics.merges += 1
                context.emit(.merged(MergeReport(record: record, position: entry.position)))
            case .command(let command, let result):
                context.statistics.applied += 1
                context.emit(.applied(position: entry.position, command: command, result: result))
                if let lost = context.log.settle(command, result: result) {
                    context.emit(.branchDiscarded([lost]))
                }
                requests.didApply(command, &context)
            case .badSignature(let command):
                context.statistics.badSignatures += 1
                requests.didApply(command, &context)
            case .none: if let command = entry.command { requests.didApply(command, &context) }
            }
        }
        if context.log.replica.estranged != estranged {
            context.emit(.estranged(context.log.replica.estranged))
        }
        requests.completeReached(&context)
        context.log.compact(context.configuration) { leader?.slowestMatch ?? .max }
    }

    private mutating func commit(through index: UInt64, _ context: inout Context) {
        guard index > context.log.commit else { return }
        let wasCommitted: Bool = context.log.isViewCommitted
        context.log.commit(through: index)
        applyCommitted(&context)
        guard !wasCommitted, context.log.isViewCommitted, context.log.isMember,
            let view = context.view
        else { return }
        context.emit(.viewUsable(view))
        if context.isLeading { context.become(.leader) }
        retryRequests(&context)
    }
}
