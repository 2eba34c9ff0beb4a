import MeshWire

/// What a leader knows about one follower, and the entries that it sends to it.
struct FollowerProgress: Sendable {
    /// The bytes of entries that fit into one datagram.
    private static let batchBytes: Int = 900
    /// The bytes of one message in a burst, and the number of entries that make a burst.
    private static let burstBytes: Int = 16 << 10
    private static let burstCount: UInt64 = 6

    let process: ProcessID
    /// Whether the follower has confirmed the view.
    private(set) var isInstalled: Bool = false
    /// Whether it has promised a later view instead, so that no INSTALL on its way is worth waiting for.
    private(set) var hasRejected: Bool = false
    private(set) var respondedAt: Instant
    /// The latest heartbeat that it answered, and the epoch that it had promised then.
    private(set) var answered: UInt32 = 0
    private(set) var promised: Epoch
    private var replication: ReplicationProgress
    /// The index up to which it has the log on disk, if it has a disk.
    private var stored: UInt64 = 0
    /// When it last acknowledged entries, or asked for some.
    private var progressAt: Instant
    /// The commit index that it was last sent, and when it was last sent a heartbeat.
    private var sentCommit: UInt64 = 0
    private var heartbeatAt: Instant = .zero

    init(_ process: ProcessID, epoch: Epoch, now: Instant) {
        (self.process, promised, respondedAt, progressAt) = (process, epoch, now, now)
        replication = ReplicationProgress(match: 0, now: now)
    }

    /// The last entry that the follower holds.
    var match: UInt64 { isInstalled ? replication.match : 0 }
    /// The last entry for which it counts towards a commit.
    var vote: UInt64 { isInstalled && process.isDurable ? stored : match }

    /// Returns whether it has stopped on its way into the view, whose INSTALL may take until `arrival`.
    func isStalled(after arrival: Instant, _ context: Context) -> Bool {
        !isInstalled && (hasRejected || context.now > arrival)
            && context.now - progressAt > context.timeout(.memberInstall, for: process)
    }

    /// Returns when unacknowledged entries are sent again; later to a follower that is silent.
    func resendDeadline(_ context: Context) -> Instant {
        guard isInstalled, match < context.log.head else { return .distantFuture }
        let link: Duration = context.peers.roundTripTimeout(process.tag)
        let timeout: Duration = max(link, Timeout.shortestRoundTrip)
        let isHeard: Bool = replication.sentAt - respondedAt < Timeout.shaky
        return (replication.sentAt + timeout * 2 + (isHeard ? .zero : Timeout.silentResend)).next
    }

    func lacksCommit(_ commit: UInt64) -> Bool { isInstalled && sentCommit < commit }

    /// Returns whether it has not been sent the commit of anything but other members' commands.
    func awaitsCommit(_ context: Context) -> Bool {
        let origin: Origin = Origin(process)
        return lacksCommit(context.log.commit)
            && (sentCommit + 1...context.log.commit).contains {
                context.log.chain[$0]?.command?.origin ?? origin == origin
            }
    }

    mutating func recordResponse(now: Instant) { respondedAt = now }

    mutating func recordProgress(now: Instant) { progressAt = now }

    mutating func recordRejection() { hasRejected = true }

    mutating func recordInstall(through head: UInt64, now: Instant) {
        guard !isInstalled else { return }
        (isInstalled, stored, progressAt, sentCommit) = (true, head, now, 0)
        replication = ReplicationProgress(match: head, now: now)
    }

    mutating func recordAnswer(_ answer: Message.Heartbeat) {
        // Answers can overtake each other.
        if answer.sequence >= answered { (answered, promised) = (answer.sequence, answer.promised) }
    }

    mutating func acknowledge(_ index: UInt64, stored: UInt64, now: Instant) {
        assert(isInstalled)
        if replication.acknowledge(index) { progressAt = now }
        self.stored = max(self.stored, min(stored, index))
    }

    mutating func recordHead(_ head: UInt64, asOf time: Instant, timeout: Duration, now: Instant) {
        replication.recordHead(head, asOf: time, timeout: timeout, now: now)
    }

    mutating func recordGap(at index: UInt64, timeout: Duration, now: Instant) {
        replication.recordGap(at: index, timeout: timeout, now: now)
    }

    /// Sends a heartbeat, unless the link is so slow that its timeouts leave room for fewer.
    mutating func send(_ heartbeat: Message.Heartbeat, _ context: inout Context) {
        let slack: Duration = context.peers[process.tag]?.networkSlack(now: context.now) ?? .zero
        guard
            sentCommit < heartbeat.commit
                || context.now - heartbeatAt >= min(slack / 2, Timeout.longestHeartbeatGap)
        else { return }
        context.send(.heartbeat(heartbeat), to: process)
        (sentCommit, heartbeatAt) = (heartbeat.commit, context.now)
    }

    /// Announces a commit that the follower has not been sent.
    mutating func notify(of heartbeat: Message.Heartbeat, _ context: inout Context) {
        guard lacksCommit(heartbeat.commit) else { return }
        context.send(.heartbeat(heartbeat), to: process, flags: MessageHeader.notice)
        sentCommit = heartbeat.commit
    }

    /// Sends the entries that the follower lacks, as far as the window allows.
    mutating func replicate(_ context: inout Context) {
        let head: UInt64 = context.log.head
        guard isInstalled, match != head else { return }
        if context.now >= resendDeadline(context) { replication.timeOut(now: context.now) }
        guard replication.next > context.log.chain.base.index else {
            // The entries are compacted away, so the follower is dropped and returns with a snapshot.
            return (isInstalled, progressAt) = (false, .zero - Timeout.longAgo)
        }
        while replication.maySend(upTo: head),
            var append = context.log.batch(replication.next...head, budget: budget(context))
        {
            // A follower that reports this gap may have been unable to restore the payloads.
            let isElided: Bool =
                replication.next != replication.reportedGap
                && append.elidePayloads(of: Origin(process))
            context.send(.append(append), to: process, flags: isElided ? MessageHeader.elided : 0)
            replication.recordSent(append.entries.count, now: context.now)
            sentCommit = append.commit
        }
    }

    /// Returns the bytes of the next message.
    ///
    /// Large ones cost less, but a retry is recognized only if it has the same entries as the message
    /// that is still on its way. So they are used for a first transmission on a fast link.
    private func budget(_ context: Context) -> Int {
        let isBurst: Bool =
            replication.next > replication.highestSent
            && context.log.head - replication.next >= Self.burstCount
            && context.peers[process.tag]?.networkSlack(now: context.now) == .zero
        return isBurst ? Self.burstBytes : Self.batchBytes
    }
}
