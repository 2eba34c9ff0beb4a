import MeshWire

/// Leads one view: sends heartbeats and entries, and finds what a quorum holds.
struct Leader: Sendable {
    /// Whether a quorum of followers has answered lately.
    private(set) var hasQuorum: Bool = true
    /// The number of the last heartbeat.
    private(set) var sequence: UInt32 = 0
    private let view: View
    private var followers: TagMap<FollowerProgress> = TagMap()
    private var announcer: ViewAnnouncer
    /// When the next heartbeat is due for the fast successors, and for all.
    private var nextHeartbeat: (successors: Instant, all: Instant)
    /// When a large view may next get a heartbeat only to announce a commit.
    private var nextAnnouncement: Instant = .zero
    /// When a commit that no append has carried is announced.
    private var commitHeldUntil: Instant?
    /// Whether a read has arrived since the last heartbeat for all.
    private var hasUnconfirmedReads: Bool = false
    private var burst: BurstDetector = BurstDetector()
    /// The first heartbeat after a pause; answers to earlier ones prove no quorum.
    private var firstFreshHeartbeat: UInt32 = 0

    /// Starts to lead the view that was just installed, and announces it.
    init(_ view: View, install: Message.Install, outside: [ProcessID], _ context: inout Context) {
        assert(view.epoch == context.log.promised && view.leader == context.me)
        self.view = view
        announcer = ViewAnnouncer(install, outside: outside, now: context.now)
        nextHeartbeat = (
            context.now + context.configuration.heartbeat, context.now + context.detection.heartbeat
        )
        for process in view.members.map(\.process) where process != context.me {
            followers[process.tag] = FollowerProgress(process, epoch: view.epoch, now: context.now)
        }
        announce(&context)
    }

    var isAlone: Bool { followers.isEmpty }
    /// The last entry that all members hold.
    var heldByAll: UInt64 { followers.values.reduce(.max) { min($0, $1.match) } }
    /// The last entry that all installed followers hold.
    var slowestMatch: UInt64 {
        followers.values.reduce(.max) { $1.isInstalled ? min($0, $1.match) : $0 }
    }

    func isOutsideVoter(_ process: ProcessID) -> Bool { announcer.outside.contains(process) }

    /// Returns whether a follower has promised a later view, or this one lacks a non-member's vote for good.
    func needsNewView(_ context: Context) -> Bool {
        followers.values.contains { $0.promised > view.epoch }
            || !context.log.isViewCommitted
                && context.now - announcer.startedAt > context.timeout(.viewCommit)
                && followers.values.allSatisfy(\.isInstalled)
    }

    /// Returns whether a quorum has answered this heartbeat or a later one.
    func isConfirmed(by heartbeat: UInt32, _ context: Context) -> Bool {
        hasMajority(me: context.me) { $0.answered >= heartbeat && $0.promised <= view.epoch }
    }

    /// Returns the followers that hold the whole log and answer, in rank order.
    func successors(_ context: Context) -> [ProcessID] {
        view.tags.compactMap { followers[$0] }.filter {
            $0.match == context.log.head
                && context.now - $0.respondedAt < context.timeout(.successor, for: $0.process)
        }.map(\.process)
    }

    /// Probes silent followers, and returns the tags of those to drop.
    func suspects(_ context: inout Context) -> [UInt64] {
        let vouching: Duration = context.detection.longest * 2
        return followers.values.filter {
            Probing.watch($0.process, vouching: vouching, &context) && !isReceivingView($0, context)
                || $0.isStalled(
                    after: announcer.arrival(followers: followers.values.count, context),
                    context
                )
        }.map(\.process.tag)
    }

    /// Returns whether a large INSTALL is on its way to a follower, which cannot answer in this view yet.
    private func isReceivingView(_ follower: FollowerProgress, _ context: Context) -> Bool {
        guard !follower.isInstalled, announcer.install.isLarge, !follower.hasRejected,
            let link = context.peers[follower.process.tag]
        else { return false }
        return context.now - link.lastHeard < context.detection.suspicion(link)
    }

    func deadline(_ context: Context) -> Instant {
        let own: Instant = min(
            context.isSolitary ? .distantFuture : nextHeartbeat.successors,
            announcer.resendAt,
            commitHeldUntil ?? .distantFuture
        )
        return followers.values.reduce(own) { min($0, $1.resendDeadline(context)) }
    }

    /// Returns the index that a majority of the voters holds, or `nil` while the view cannot commit.
    ///
    /// A primary view must also be installed by enough voters to outweigh all required configurations.
    func commitIndex(_ context: Context) -> UInt64? {
        if !context.log.isViewCommitted {
            let me: ProcessID? = context.log.isViewStored ? context.me : nil
            guard hasMajority(me: me, \.isInstalled) else { return nil }
            let holders: [UInt64] =
                (me.map { [$0.tag] } ?? []) + announcer.confirmed
                + followers.values.filter(\.isInstalled).map(\.process.tag)
            let votes: [UInt64] = Quorum.votes(of: holders, or: announcer.outside, context)
            if view.primary, !view.required.allSatisfy({ $0.isOutweighed(by: votes) }) {
                return nil
            }
        } else if context.log.commit == context.log.head {
            return context.log.commit
        }
        var votes: [UInt64] = followers.values.compactMap {
            view.isVoter($0.process) ? $0.vote : nil
        }
        if view.isVoter(context.me) { votes.append(context.log.storedHead) }
        let index: UInt64 = votes.sorted(by: >)[view.commitQuorum - 1]
        assert(index <= context.log.head)
        return index >= view.start.index ? index : nil
    }

    // MARK: Sending

    mutating func tick(_ context: inout Context) {
        if context.now >= nextHeartbeat.successors {
            // A heartbeat for all goes out with the nearest one for the successors.
            let isFull: Bool =
                context.now + context.configuration.heartbeat / 2 >= nextHeartbeat.all
            sendHeartbeats(toAll: isFull, &context)
        }
        if context.now >= announcer.resendAt { announce(&context) }
        checkQuorum(context)
    }

    /// Sends a heartbeat to all at the end of this turn, whose answers confirm the reads so far.
    mutating func confirmReads() { hasUnconfirmedReads = true }

    /// Discounts the followers' silence after a pause of this process.
    mutating func resume(now: Instant) {
        (hasQuorum, firstFreshHeartbeat, nextHeartbeat) = (false, sequence &+ 1, (now, now))
        followers.updateAll {
            $1.recordResponse(now: now)
            $1.recordProgress(now: now)
        }
    }

    mutating func dismissOutsiders(_ context: inout Context) { announcer.dismiss(&context) }

    /// Sends new entries and the commit index.
    mutating func replicate(_ context: inout Context) {
        let heldUntil: Instant? = commitHeldUntil.take()
        if hasUnconfirmedReads { sendHeartbeats(toAll: true, &context) }
        guard context.log.isActive else { return }
        followers.updateAll { $1.replicate(&context) }
        burst.update(context)
        let commit: UInt64 = context.log.commit
        guard followers.values.contains(where: { $0.lacksCommit(commit) }) else { return }
        // In a burst, a commit can travel with the next entry, except to those that wait for it.
        let due: Instant = heldUntil ?? context.now + Timeout.commitHold
        let isHolding: Bool = context.now < due && burst.isActive && context.log.isDiskFast
        if isHolding { commitHeldUntil = due }
        if !isHolding, context.now < nextAnnouncement,
            context.detection.heartbeat > context.configuration.heartbeat
        {
            // In a large view, the commits of a burst share a heartbeat.
            let next: Instant = min(nextAnnouncement, nextHeartbeat.successors)
            nextHeartbeat = (next, next)
            return
        }
        if !isHolding { nextAnnouncement = context.now + context.detection.heartbeat / 40 }
        let notice: Message.Heartbeat = makeHeartbeat(context)
        followers.updateAll {
            if !isHolding || $1.awaitsCommit(context) { $1.notify(of: notice, &context) }
        }
    }

    private mutating func announce(_ context: inout Context) {
        announcer.send(to: followers.values.filter { !$0.isInstalled }.map(\.process), &context)
    }

    private mutating func sendHeartbeats(toAll: Bool, _ context: inout Context) {
        sequence &+= 1
        nextHeartbeat.successors = context.now + context.configuration.heartbeat
        if toAll {
            hasUnconfirmedReads = false
            let interval: Duration = context.detection.heartbeat
            (nextHeartbeat.all, nextAnnouncement) = (
                context.now + interval, context.now + interval / 40
            )
        }
        checkQuorum(context)
        let heartbeat: Message.Heartbeat = makeHeartbeat(context)
        followers.updateAll {
            if toAll || view.isFastSuccessor($0) { $1.send(heartbeat, &context) }
        }
    }

    private func makeHeartbeat(_ context: Context) -> Message.Heartbeat {
        Message.Heartbeat(
            sequence: sequence,
            commit: context.log.commit,
            head: context.log.head,
            hasQuorum: hasQuorum && context.log.isActive,
            promised: context.log.promised,
            sentAt: UInt64(bitPattern: context.now.nanoseconds),
            echoed: 0
        )
    }

    private mutating func checkQuorum(_ context: Context) {
        let limit: Duration = context.detection.longest
        hasQuorum = hasMajority(me: context.me) {
            context.now - $0.respondedAt < limit && $0.promised <= view.epoch
                && $0.answered >= firstFreshHeartbeat
        }
    }

    /// Returns whether the followers that satisfy a condition, and `me`, are a majority of the voters.
    private func hasMajority(me: ProcessID?, _ condition: (FollowerProgress) -> Bool) -> Bool {
        let count: Int = followers.values.count { view.isVoter($0.process) && condition($0) }
        return count + (me.map(view.isVoter) == true ? 1 : 0) >= view.commitQuorum
    }

    // MARK: Receiving

    mutating func recordResponse(of process: ProcessID, _ context: inout Context) {
        context.peers.recordResponse(of: process, now: context.now)
        followers.update(process.tag) { $0.recordResponse(now: context.now) }
    }

    /// Records that a follower is catching up.
    mutating func recordProgress(of process: ProcessID, now: Instant) {
        followers.update(process.tag) { $0.recordProgress(now: now) }
    }

    /// Records that a follower has rejected the view's INSTALL.
    mutating func recordRejection(by process: ProcessID) {
        followers.update(process.tag) { $0.recordRejection() }
    }

    /// Takes the answer to a heartbeat, and returns whether it acknowledges entries.
    mutating func receive(
        _ answer: Message.Heartbeat,
        from process: ProcessID,
        _ context: inout Context
    ) -> Bool {
        let (now, sentAt): (Instant, Instant) = (
            context.now, Instant(nanoseconds: Int64(bitPattern: answer.echoed))
        )
        recordResponse(of: process, &context)
        if sentAt <= now { context.peers.update(process.tag) { $0.timer.record(now - sentAt) } }
        followers.update(process.tag) { $0.recordAnswer(answer) }
        guard answer.promised <= view.epoch else { return false }
        if followers[process.tag]?.isInstalled == false, answer.head > 0, announcer.install.isLarge
        {
            // Its confirmation was lost, and a large INSTALL is not repeated soon.
            context.send(.install(announcer.install), to: process)
        }
        guard acknowledge(answer.head, stored: answer.commit, from: process, &context) else {
            return false
        }
        let timeout: Duration = context.peers.roundTripTimeout(process.tag)
        followers.update(process.tag) {
            $0.recordHead(answer.head, asOf: sentAt, timeout: timeout, now: now)
        }
        return true
    }

    /// Takes an acknowledgment, and returns whether it is valid.
    mutating func acknowledge(
        _ index: UInt64,
        stored: UInt64,
        from process: ProcessID,
        _ context: inout Context
    ) -> Bool {
        guard followers[process.tag]?.isInstalled == true, index <= context.log.head else {
            return false
        }
        recordResponse(of: process, &context)
        followers.update(process.tag) { $0.acknowledge(index, stored: stored, now: context.now) }
        return true
    }

    mutating func receiveGap(at index: UInt64, from process: ProcessID, _ context: inout Context) {
        guard followers[process.tag]?.isInstalled == true else { return }
        recordResponse(of: process, &context)
        let timeout: Duration = context.peers.roundTripTimeout(process.tag)
        followers.update(process.tag) {
            $0.recordGap(at: index, timeout: timeout, now: context.now)
        }
    }

    /// Takes the confirmation of the view, and returns whether it is valid.
    mutating func receiveInstalled(
        _ index: UInt64,
        hash: Digest,
        from process: ProcessID,
        _ context: inout Context
    ) -> Bool {
        guard index == view.start.index,
            context.log.chain.holds(index, hash) || context.log.chain.base.index > index
        else { return false }
        guard !isOutsideVoter(process) else {
            announcer.recordInstall(of: process)
            return true
        }
        guard followers[process.tag] != nil else { return false }
        recordResponse(of: process, &context)
        followers.update(process.tag) {
            $0.recordInstall(through: announcer.install.head, now: context.now)
        }
        return true
    }
}
