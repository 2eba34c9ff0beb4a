import MeshWire

/// Appends the leader's entries, acknowledges them, and reports gaps.
struct Follower: Sendable {
    private var early: EarlyAppends = EarlyAppends()
    private var isAcknowledgmentDue: Bool = false
    private var gapReportedAt: Instant
    /// A commit that is applied while the disk writes the entries that came with it.
    private var deferredCommit: (epoch: Epoch, index: UInt64)?

    init(now: Instant) { gapReportedAt = now - Timeout.overdue }

    var hasDeferredCommit: Bool { deferredCommit != nil }

    /// Answers a heartbeat of the view `epoch`, which this process may still be catching up with.
    static func answer(
        _ heartbeat: Message.Heartbeat,
        from leader: ProcessID,
        epoch: Epoch,
        _ context: inout Context
    ) {
        let acknowledges: Bool = context.view?.epoch == epoch && context.log.isActive
        let answer: Message.Heartbeat = Message.Heartbeat(
            sequence: heartbeat.sequence,
            commit: acknowledges ? context.log.storedHead : 0,
            head: acknowledges ? context.log.head : 0,
            hasQuorum: context.peers.leaderHasQuorum,
            promised: context.log.promised,
            sentAt: UInt64(bitPattern: context.now.nanoseconds),
            echoed: heartbeat.sentAt
        )
        context.send(.heartbeatAnswer(answer), to: leader, epoch: epoch)
    }

    mutating func didInstallView() { isAcknowledgmentDue = false }

    mutating func didStore(isMember: Bool) { isAcknowledgmentDue = isAcknowledgmentDue || isMember }

    /// Returns whether an append continues the log; otherwise reports the gap and keeps it for later.
    ///
    /// An append is not whole if its elided payloads could not be restored.
    mutating func admit(
        _ append: Message.Append,
        isWhole: Bool,
        from leader: ProcessID,
        _ context: inout Context
    ) -> Bool {
        let head: UInt64 = context.log.head
        if isWhole, append.previous <= head { return true }
        guard isWhole || append.previous &+ UInt64(append.entries.count) > head else {
            isAcknowledgmentDue = true
            return false
        }
        if isWhole { early.insert(append, in: context.log.epoch) }
        if context.now - gapReportedAt >= Timeout.gapReport {
            gapReportedAt = context.now
            context.send(.missing(from: head + 1), to: leader)
        }
        return false
    }

    /// Returns an append that arrived early and now continues the log.
    mutating func takeEarly(_ context: Context) -> Message.Append? {
        early.take(following: context.log.head, in: context.log.epoch)
    }

    /// Appends the new entries, and returns the index to commit now.
    mutating func extendLog(with append: Message.Append, _ context: inout Context) -> UInt64? {
        assert(context.log.isActive && append.previous <= context.log.head)
        // Below the base, all entries are committed and equal.
        guard
            append.previous < context.log.chain.base.index
                || context.log.chain.holds(append.previous, append.previousHash)
        else { return reject(&context) }
        let before: UInt64 = context.log.head
        for entry in append.entries where entry.position.index > context.log.head {
            guard context.log.chain.accepts(entry), entry.position.epoch == context.log.epoch else {
                return reject(&context)
            }
            switch entry.body {
            case .view, .merge: return nil
            case .command, .noop, .page: context.log.append(entry)
            }
        }
        let commit: UInt64 = min(append.commit, context.log.head)
        guard context.log.head > before, context.log.isDiskFast else {
            isAcknowledgmentDue = true
            return commit
        }
        // The write starts first, and its acknowledgment is soon enough.
        if commit > context.log.commit { deferredCommit = (context.log.epoch, commit) }
        return nil
    }

    mutating func takeDeferredCommit(_ context: Context) -> UInt64? {
        guard let (epoch, index) = deferredCommit.take(), context.log.isActive,
            context.log.epoch == epoch
        else { return nil }
        return min(index, context.log.head)
    }

    mutating func acknowledge(_ context: inout Context) {
        guard exchange(&isAcknowledgmentDue, with: false), context.log.isActive, !context.isLeading,
            let leader = context.view?.leader
        else { return }
        let stored: UInt64 = context.me.isDurable ? context.log.storedHead : 0
        context.send(.acknowledgment(match: context.log.head, durable: stored), to: leader)
    }

    private func reject(_ context: inout Context) -> UInt64? {
        context.statistics.malformed += 1
        return nil
    }
}
