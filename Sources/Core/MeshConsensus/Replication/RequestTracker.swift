import MeshWire

/// Retries this process's commands and reads, and completes each exactly once.
struct RequestTracker: Sendable {
    private struct Write: Sendable {
        let ticket: Ticket
        var command: Command
        /// When a final command stops waiting for the primary side.
        var refuseAt: Instant
        var timer: RetryTimer
        /// Whether a leader may have logged it.
        var wasSent: Bool = false
        /// The leader's answer, which waits until this process has applied the command.
        var answer: Completion?

        /// Returns `false` for a final command outside a primary view; later commands pass it.
        func isSendable(_ context: Context) -> Bool {
            !command.requiresPrimary || context.view?.primary == true
        }
    }

    private struct Read: Sendable {
        let ticket: Ticket
        let level: ReadLevel
        let after: Position
        var refuseAt: Instant
        var timer: RetryTimer
        /// The position to wait for; `nil` until the leader has named it.
        var position: Position?
    }

    /// The most commands that are retried at once.
    private static let window: Int = 64
    /// The places that commands which wait for the primary side leave to the others.
    private static let reserve: Int = 32

    /// Ordered by sequence number.
    private var writes: [Write] = []
    private var reads: [Read] = []
    private var lastTicket: UInt64 = 0
    private var lastSequence: UInt64 = 0
    private(set) var hasUnsigned: Bool = false
    private(set) var retryGuard: RetryGuard = RetryGuard()

    var isIdle: Bool { writes.isEmpty && reads.isEmpty }
    var summary: String { "pending \(writes.count), reads \(reads.count)" }

    func command(_ sequence: UInt64) -> Command? { index(of: sequence).map { writes[$0].command } }

    /// Returns the lowest sequence number that later commands have to wait for.
    func floor(_ context: Context) -> UInt64 {
        writes.first { $0.isSendable(context) }?.command.sequence ?? lastSequence &+ 1
    }

    // MARK: New requests

    mutating func add(_ command: Command, _ context: Context) throws(SubmitError) -> Ticket {
        if context.log.isHalted { throw .noStore }
        guard context.role != .joining, context.role != .left, !context.isLeaving else {
            throw .notJoined
        }
        if context.role == .suspended, !command.requiresPrimary { throw Quorum.shortage(context) }
        if command.requiresPrimary, writes.count >= ConsensusLimits.pending - Self.reserve,
            context.isCutOff
        {
            throw Quorum.shortage(context)
        }
        guard command.payload.count <= Limits.editBytes else {
            throw .tooLarge(limit: Limits.editBytes)
        }
        guard command.origin == Origin(context.me) else { throw .badSignature }
        guard command.sequence > lastSequence else { throw .sequenceReused }
        guard writes.count < ConsensusLimits.pending else { throw .busy }
        let ticket: Ticket = takeTicket()
        lastSequence = command.sequence
        hasUnsigned = hasUnsigned || command.signature.isEmpty
        if writes.isEmpty { retryGuard.didBecomeBusy(context) }
        writes.append(
            Write(
                ticket: ticket,
                command: command,
                refuseAt: context.now + Timeout.primaryWait,
                timer: RetryTimer(now: context.now)
            )
        )
        return ticket
    }

    /// Signs the commands that lack a signature, with one for each batch.
    mutating func sign(_ context: Context) {
        guard exchange(&hasUnsigned, with: false) else { return }
        guard let signing = context.signing else {
            preconditionFailure("a command needs a signature")
        }
        let limit: Int = BatchProof.batchLimit
        let unsigned: [Int] = writes.indices.filter { writes[$0].command.signature.isEmpty }
        for start in stride(from: 0, to: unsigned.count, by: limit) {
            let batch: ArraySlice<Int> = unsigned[start...].prefix(limit)
            guard batch.count > 1 else {
                let bytes: [UInt8] = writes[unsigned[start]].command.signedBytes
                writes[unsigned[start]].command.signature = signing.sign(.command, bytes)
                continue
            }
            let tree = BatchProof.tree(
                of: batch.map { writes[$0].command },
                digest: context.log.digest
            )
            let signature: [UInt8] = signing.sign(.batch, tree.root.bytes)
            for (index, proof) in zip(batch, tree.proofs) {
                writes[index].command.signature = signature
                writes[index].command.proof = proof
            }
        }
    }

    /// Adds a read; in a full list, it replaces the oldest.
    mutating func addRead(_ level: ReadLevel, after: Position, now: Instant) -> Ticket {
        var read: Read = Read(
            ticket: takeTicket(),
            level: level,
            after: after,
            refuseAt: now + Timeout.primaryWait,
            timer: RetryTimer(now: now)
        )
        if level == .local { read.position = after }
        if reads.count >= ConsensusLimits.reads { reads.removeFirst() }
        reads.append(read)
        return read.ticket
    }

    mutating func takeTicket() -> Ticket {
        lastTicket += 1
        return Ticket(value: lastTicket)
    }

    // MARK: Retrying

    /// Makes all requests due, because there is a new leader or the view has become usable.
    mutating func restart(now: Instant) {
        for index in writes.indices {
            writes[index].timer = RetryTimer(now: now)
            writes[index].answer = nil
        }
        for index in reads.indices where reads[index].level != .local {
            reads[index].timer = RetryTimer(now: now)
            reads[index].position = nil
        }
    }

    /// Gives the requests their whole wait again, because this process was paused.
    mutating func resume(now: Instant) {
        for index in writes.indices { writes[index].refuseAt = now + Timeout.primaryWait }
        for index in reads.indices { reads[index].refuseAt = now + Timeout.primaryWait }
    }

    mutating func didSend(_ sequence: UInt64) {
        if let index = index(of: sequence) { writes[index].wasSent = true }
    }

    mutating func didInstallView(_ context: Context) {
        retryGuard.didInstallView(newestPending: writes.last?.command.sequence, context)
    }

    /// Fails the commands that may have run, and whose results the room has dropped.
    mutating func failForgotten(_ context: inout Context) {
        guard let (newest, isFinalOnly) = retryGuard.takeForgotten(context) else { return }
        for write in writes where write.command.sequence <= newest {
            if isFinalOnly, !(write.command.requiresPrimary && write.wasSent) { continue }
            complete(write.command.sequence, with: .failure(.originExpired), &context)
        }
    }

    /// Returns the commands that a leader passes to its own sequencer, which lacks them.
    func dueCommands(for sequencer: Sequencer, _ context: Context) -> [Command] {
        let (origin, now): (Origin, Instant) = (Origin(context.me), context.now)
        var due: [Command] = []
        for index in window(context) where writes[index].timer.sentAt < now {
            let key: CommandKey = CommandKey(
                origin: origin,
                sequence: writes[index].command.sequence
            )
            if !sequencer.contains(key) { due.append(writes[index].command) }
        }
        return due
    }

    /// Returns when a read that is not confirmed is repeated.
    func readDeadline(within limit: Duration, _ context: Context) -> Instant {
        openReads(context).reduce(.distantFuture) {
            min($0, reads[$1].timer.deadline(within: limit))
        }
    }

    /// Returns the nonces of the reads that are due, and counts them as sent.
    mutating func takeDueReads(retry: ClosedRange<Duration>, _ context: Context) -> [UInt64] {
        let due: [Int] = openReads(context).filter {
            context.now >= reads[$0].timer.deadline(within: retry.upperBound)
        }
        for index in due { reads[index].timer.didSend(intervals: retry, now: context.now) }
        return due.map { reads[$0].ticket.value }
    }

    /// Returns when ``send(to:_:)`` has something to do.
    func deadline(for leader: ProcessID, _ context: Context) -> Instant {
        let retry: ClosedRange<Duration> = retry(leader, context)
        return window(context).reduce(readDeadline(within: retry.upperBound, context)) {
            writes[$1].answer == nil
                ? min($0, writes[$1].timer.deadline(within: retry.upperBound)) : $0
        }
    }

    /// Sends the requests that are due to another process that leads.
    mutating func send(to leader: ProcessID, _ context: inout Context) {
        let (floor, retry): (UInt64, ClosedRange<Duration>) = (
            floor(context), retry(leader, context)
        )
        for index in window(context)
        where writes[index].answer == nil
            && context.now >= writes[index].timer.deadline(within: retry.upperBound)
        {
            writes[index].timer.didSend(intervals: retry, now: context.now)
            writes[index].wasSent = true
            let command: Command = writes[index].command
            context.send(.propose(floor: min(floor, command.sequence), command), to: leader)
        }
        for nonce in takeDueReads(retry: retry, context) {
            context.send(.readIndex(nonce: nonce), to: leader)
        }
    }

    /// Returns the indices of the commands to send.
    private func window(_ context: Context) -> [Int] {
        Array(writes.indices.lazy.filter { writes[$0].isSendable(context) }.prefix(Self.window))
    }

    /// Returns the indices of the reads that this view's leader has yet to confirm.
    private func openReads(_ context: Context) -> [Int] {
        reads.indices.filter {
            reads[$0].position == nil
                && (reads[$0].level != .final || context.view?.primary == true)
        }
    }

    /// Returns the first and the longest retry interval; the cap disregards a timeout inflated by a pause.
    private func retry(_ leader: ProcessID, _ context: Context) -> ClosedRange<Duration> {
        let longest: Duration = context.timeout(.longestRequestRetry, for: leader)
        let first: Duration = max(
            Timeout.shortestRequestRetry,
            context.peers.roundTripTimeout(leader.tag) * 2
        )
        return min(first, longest)...longest
    }

    // MARK: Completing

    mutating func receive(_ reply: Message.Reply, _ context: inout Context) {
        guard let index = index(of: reply.sequence) else { return }
        guard reply.status == .done else { return refuse(reply.sequence, reply.status, &context) }
        guard writes[index].command.level != .sequenced else {
            return didSequence(reply.sequence, at: reply.position, &context)
        }
        writes[index].answer = .init(
            position: reply.position,
            result: reply.result,
            isPrimary: reply.isPrimary
        )
        completeAnswered(&context)
    }

    /// Fails a command, unless the refusal is temporary.
    mutating func refuse(
        _ sequence: UInt64,
        _ status: Message.Reply.Status,
        _ context: inout Context
    ) {
        let error: SubmitError? =
            switch status {
            case .done, .busy, .notMember: nil
            case .badSignature: .badSignature
            case .expired: .originExpired
            case .noStore: .noStore
            }
        if let error { complete(sequence, with: .failure(error), &context) }
    }

    mutating func didSequence(_ sequence: UInt64, at position: Position, _ context: inout Context) {
        let done: Completion = .init(position: position, result: [], isPrimary: context.isPrimary)
        complete(sequence, with: .success(done), &context)
    }

    /// Completes an applied command of this process, unless it waits for all members.
    mutating func didApply(_ command: Command, _ context: inout Context) {
        guard command.origin == Origin(context.me), command.level != .all,
            !command.requiresPrimary || context.isPrimary,
            let outcome = context.log.replica.answer(to: CommandKey(command)).outcome
        else { return }
        let isPrimary: Bool = context.log.replica.view?.primary ?? false
        complete(command.sequence, with: outcome.completion(isPrimary: isPrimary), &context)
    }

    /// Completes a leader's own commands that are applied and, if they ask for that, held by all.
    mutating func completeApplied(heldByAll: UInt64, _ context: inout Context) {
        let newest: UInt64 = context.log.replica.origins.newestAnswered(of: Origin(context.me))
        for command in writes.prefix(while: { $0.command.sequence <= newest }).map(\.command) {
            guard !command.requiresPrimary || context.isPrimary,
                let outcome = context.log.replica.answer(to: CommandKey(command)).outcome,
                command.level != .all || context.log.replica.index(of: outcome) <= heldByAll
            else { continue }
            let isPrimary: Bool = context.isPrimary
            complete(command.sequence, with: outcome.completion(isPrimary: isPrimary), &context)
        }
    }

    mutating func confirmRead(_ nonce: UInt64, at position: Position) {
        for index in reads.indices
        where reads[index].ticket.value == nonce && reads[index].level != .local {
            reads[index].position = max(position, reads[index].after)
        }
    }

    /// Completes the commands and reads whose position this process has applied.
    mutating func completeReached(_ context: inout Context) {
        guard !isIdle else { return }
        completeAnswered(&context)
        let applied: Position = context.log.applied
        reads.removeAll { read in
            guard let position = read.position, position <= applied else { return false }
            context.emit(.readReady(read.ticket, applied))
            return true
        }
    }

    /// Refuses the reads that need a leader and do not wait for one, because there is none.
    mutating func refuseUnconfirmedReads(_ context: inout Context) {
        refuseReads(&context) { $0.level == .linearizable }
    }

    /// Returns when ``refuseOverdue(_:)`` has something to do.
    func refusalDeadline(_ context: Context) -> Instant {
        guard context.isCutOff else { return .distantFuture }
        let write: Instant? = writes.first(where: \.command.requiresPrimary)?.refuseAt
        let read: Instant? = reads.first { $0.level == .final && $0.position == nil }?.refuseAt
        return earliest(write, read) ?? .distantFuture
    }

    /// Refuses the final commands and reads that have waited long enough for the primary side.
    mutating func refuseOverdue(_ context: inout Context) {
        let now: Instant = context.now
        guard !isIdle, refusalDeadline(context) <= now else { return }
        refuseFinalCommands(dueBy: now, &context)
        refuseReads(&context) { $0.level == .final && $0.refuseAt <= now }
    }

    /// Refuses the final commands whose wait ends by `time`.
    mutating func refuseFinalCommands(dueBy time: Instant, _ context: inout Context) {
        let shortage: SubmitError = Quorum.shortage(context)
        for write in writes where write.command.requiresPrimary && write.refuseAt <= time {
            let error: SubmitError = write.wasSent ? .inDoubt : shortage
            complete(write.command.sequence, with: .failure(error), &context)
        }
    }

    private mutating func refuseReads(_ context: inout Context, where isRefused: (Read) -> Bool) {
        let error: SubmitError = Quorum.shortage(context)
        reads.removeAll { read in
            guard read.position == nil, isRefused(read) else { return false }
            context.emit(.readRefused(read.ticket, error))
            return true
        }
    }

    /// Fails all commands; reads are refused if the disk is the cause, and else dropped.
    mutating func failAll(with error: SubmitError, _ context: inout Context) {
        for read in reads where error == .noStore { context.emit(.readRefused(read.ticket, error)) }
        for write in writes { context.emit(.completed(write.ticket, .failure(error))) }
        (writes, reads) = ([], [])
    }

    private mutating func completeAnswered(_ context: inout Context) {
        for write in writes {
            guard let answer = write.answer, answer.position <= context.log.applied else {
                continue
            }
            complete(write.command.sequence, with: .success(answer), &context)
        }
    }

    private mutating func complete(
        _ sequence: UInt64,
        with result: Result<Completion, SubmitError>,
        _ context: inout Context
    ) {
        guard let index = index(of: sequence) else { return }
        let write: Write = writes.remove(at: index)
        // The leader holds a command back until a retry tells it that the numbers before it are unused.
        let isFailure: Bool = if case .failure = result { true } else { false }
        if let next = writes.firstIndex(where: { $0.isSendable(context) }), next >= index,
            isFailure || writes[next].command.sequence > sequence &+ 1
        {
            writes[next].timer.hurry(now: context.now)
        }
        // A view without disks may have inherited the command and committed it.
        let isStored: Bool =
            context.view?.isDurable == true
            && (context.log.isViewCommitted || context.log.replica.view?.isDurable == true)
        let isRefused: Bool = write.command.level == .durable && !isStored && !isFailure
        context.emit(.completed(write.ticket, isRefused ? .failure(.noStore) : result))
    }

    private func index(of sequence: UInt64) -> Int? {
        writes.firstIndex { $0.command.sequence == sequence }
    }
}

extension Origins.Outcome {
    fileprivate func completion(isPrimary: Bool) -> Result<Completion, SubmitError> {
        .success(Completion(position: position, result: result, isPrimary: isPrimary))
    }
}
