import MeshWire

// Sends log entries to followers, and appends those of the leader.
extension ConsensusCore {
    /// When what was sent and not acknowledged goes out again.
    private func resendDue(_ progress: Progress) -> Instant {
        let wait = (links[progress.process.tag]?.timer.timeout ?? .milliseconds(5)) * 2
        // Who says nothing at all is not pressed.
        let sentAt: Instant = progress.replication.sentAt
        let isHeard = sentAt - progress.respondedAt < .milliseconds(150)
        return sentAt + (isHeard ? wait : wait + .milliseconds(20))
    }

    /// The next time that a member lacks an answer long enough to be sent something again.
    var nextReplicationDue: Instant {
        guard let members = leading?.progress.values else { return .distantFuture }
        var next = leading?.installResend ?? .distantFuture
        let head = log.head
        for index in members.indices
        where members[index].match < head && members[index].isInstalled {
            next = min(next, resendDue(members[index]) + .nanoseconds(1))
        }
        return next
    }

    /// Whether all members that installed the view have the log and know the commit, as at most polls.
    private var isReplicated: Bool {
        guard let members = leading?.progress.values else { return true }
        let head = log.head
        return members.allSatisfy {
            !$0.isInstalled || $0.match == head && $0.told >= commit
        }
    }

    /// Sends what members lack, as much as the window allows; called once a poll.
    mutating func replicate() {
        let heldUntil: Instant? = leading?.commitHeldUntil
        leading?.commitHeldUntil = nil
        guard isActive, !isReplicated, let view else { return }
        var hasNews = false
        for index in 0..<(leading?.progress.count ?? 0) {
            guard var progress = leading?.progress.values[index], progress.isInstalled else {
                continue
            }
            if progress.match == log.head {
                hasNews = hasNews || progress.told < commit
                continue
            }
            // What was sent and not acknowledged for long goes out again.
            if now > resendDue(progress) { progress.replication.timeOut(now: now) }
            guard progress.replication.next > log.base.index else {
                // Compacted away: the member is dropped and comes back by snapshot.
                self.leading?.progress.update(progress.process.tag) {
                    $0.isInstalled = false
                    $0.progressAt = .zero - .seconds(10)
                }
                continue
            }
            while progress.replication.maySend(upTo: log.head),
                let previousHash = log.hash(at: progress.replication.next - 1)
            {
                let next: UInt64 = progress.replication.next
                let batch = entries(from: next, through: log.head, budget: 900)
                guard !batch.isEmpty else { break }
                var append: Message.Append = .init(
                    previous: next - 1,
                    previousHash: previousHash,
                    commit: commit,
                    entries: batch
                )
                // A follower that reports this gap may have been unable to restore the payloads.
                let isElided: Bool =
                    next != progress.replication.reportedGap
                    && append.elidePayloads(of: Origin(progress.process))
                send(
                    .append(append),
                    to: progress.process,
                    epoch: view.epoch,
                    flags: isElided ? MessageHeader.elided : 0
                )
                progress.replication.recordSent(batch.count, now: now)
                progress.told = commit
            }
            hasNews = hasNews || progress.told < commit
            let final = progress
            self.leading?.progress.update(progress.process.tag) { $0 = final }
        }
        // News of a commit does not wait for the next heartbeat.
        guard hasNews else { return }
        // No follower waits for the leader's own write, so its commit can travel with the next one.
        let due: Instant = heldUntil ?? now + .milliseconds(1)
        if now < due, writer?.isFast == true, log[commit]?.command?.origin == Origin(me) {
            leading?.commitHeldUntil = due
        } else {
            announceCommit()
        }
    }

    /// Sends the new commit index; in a large view, the commits of a burst share a heartbeat.
    private mutating func announceCommit() {
        guard heartbeatInterval > configuration.heartbeat, let allowed = leading?.nextAnnouncement
        else { return sendHeartbeats() }
        guard now < allowed else { return sendHeartbeats() }
        let due: Instant = min(allowed, leading?.nextHeartbeat ?? allowed)
        leading?.nextHeartbeat = due
        leading?.nextFullHeartbeat = due
    }

    /// Entries from `first` on, at least one, up to `budget` bytes.
    func entries(from first: UInt64, through last: UInt64, budget: Int) -> [Entry] {
        var batch: [Entry] = []
        var size = 0
        var index = first
        while index <= last, let entry = log[index],
            batch.count < ConsensusLimits.entriesPerMessage
        {
            size += entry.bytes.count + 4
            if !batch.isEmpty, size > budget { break }
            batch.append(entry)
            index += 1
        }
        return batch
    }

    mutating func receiveAppend(_ received: Message.Append, isElided: Bool, _ process: ProcessID) {
        guard let view, process.tag == view.epoch.proposer, !isLeading else { return }
        guard isActive else { return }
        var append: Message.Append = received
        let isWhole: Bool =
            !isElided || append.restorePayloads(of: Origin(me), from: client.pending)
        guard isWhole || append.previous &+ UInt64(append.entries.count) > log.head else {
            isAcknowledgmentDue = true
            return
        }
        guard isWhole, append.previous <= log.head else {
            if isWhole { earlyAppends.insert(append, in: view.epoch) }
            // The leader goes back once in 2 ms at most: more would only say the same.
            guard now - missingAt >= .milliseconds(2) else { return }
            missingAt = now
            send(.missing([(log.head + 1)...max(append.previous, log.head + 1)]), to: process)
            return
        }
        extendLog(with: append, in: view)
        while isActive, let early = earlyAppends.take(following: log.head, in: view.epoch) {
            extendLog(with: early, in: view)
        }
    }

    private mutating func extendLog(with append: Message.Append, in view: View) {
        // At or below my base everything is committed and equal.
        if append.previous >= log.base.index,
            !log.holds(append.previous, append.previousHash)
        {
            statistics.malformed += 1
            return
        }
        let previousHead: UInt64 = log.head
        for entry in append.entries where entry.position.index > log.head {
            guard log.accepts(entry), entry.position.epoch == view.epoch else {
                statistics.malformed += 1
                return
            }
            switch entry.body {
            case .view, .merge: return  // they come with INSTALL alone
            case .command, .noop: break
            }
            log.append(entry, digest: digest)
        }
        let committed: UInt64 = min(append.commit, log.head)
        if log.head > previousHead, writer?.isFast == true {
            // The write starts first, and its acknowledgment is soon enough.
            if committed > commit { writer?.deferredCommit = (view.epoch, committed) }
        } else {
            isAcknowledgmentDue = true
            advanceCommit(to: committed)
        }
    }

    mutating func flushAcknowledgment() {
        guard isAcknowledgmentDue else { return }
        isAcknowledgmentDue = false
        guard isActive, !isLeading, let leader = view?.leader else { return }
        send(.acknowledgment(match: log.head, durable: me.isDurable ? storedHead : 0), to: leader)
    }

    mutating func receiveAcknowledgment(_ match: UInt64, _ stored: UInt64, _ process: ProcessID) {
        guard leading?.progress[process.tag]?.isInstalled == true, match <= log.head else {
            return
        }
        links.update(process.tag) { $0.detector.recordResponse(now: now) }
        leading?.progress.update(process.tag) { $0.respondedAt = now }
        matched(process.tag, match, stored: stored)
    }

    mutating func receiveMissing(_ ranges: [ClosedRange<UInt64>], _ process: ProcessID) {
        guard let first = ranges.first?.lowerBound,
            let known = leading?.progress[process.tag], known.isInstalled
        else { return }
        links.update(process.tag) { $0.detector.recordResponse(now: now) }
        let timeout: Duration = links[process.tag]?.timer.timeout ?? .zero
        leading?.progress.update(process.tag) {
            $0.respondedAt = now
            $0.replication.recordGap(at: first, timeout: timeout, now: now)
        }
    }
}
