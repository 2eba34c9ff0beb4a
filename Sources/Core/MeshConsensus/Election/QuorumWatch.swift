import MeshWire

/// Decides when a process under the majority policy is suspended, resumes, or goes on without a majority.
struct QuorumWatch: Sendable {
    enum Action { case suspend, resume, startBranch, continueBranch, repeatAdoption }

    /// When a quorum last stood behind the leader; `nil` once a later view is known to have one.
    private var quorumAt: Instant?
    /// The last promise that the leader has announced.
    private var leaderPromise: Epoch = .zero
    /// When a suspended process starts a branch; `nil` if it never does.
    private var survivorAt: Instant?
    /// The time in which to repeat an adoption whose election was cancelled, as by a catch-up.
    private var adoption: Range<Instant>?
    /// Whether a later primary view lacks committed entries of this one, which must therefore give up being primary.
    private(set) var isForked: Bool = false

    init(now: Instant) { quorumAt = now }

    mutating func didInstallView(isMember: Bool, now: Instant) {
        (quorumAt, isForked) = (now, false)
        if isMember { adoption = nil }
    }

    /// Notes an attempt to adopt; only one that a person has just asked for begins a new period.
    mutating func didAdopt(isRepeated: Bool, now: Instant) {
        let end: Instant = isRepeated ? adoption?.upperBound ?? now : now + Timeout.adoption
        adoption = min(now + Timeout.vetoedAdoption, end)..<end
    }

    mutating func recordFork() { isForked = true }

    mutating func recordQuorum(now: Instant) { quorumAt = now }

    mutating func recordLeaderPromise(_ epoch: Epoch) { leaderPromise = epoch }

    mutating func forgetQuorum() { quorumAt = nil }

    mutating func didSuspend(_ context: Context) {
        survivorAt = context.log.policy.survivorTimeout.map {
            context.now + $0 + Timeout.survivorStagger * context.rank
        }
    }

    /// Starts a branch soon, because another process has done so and only a merge can unite them.
    mutating func hurry(_ context: Context) {
        let time: Instant = context.now + Timeout.survivorStagger * context.rank
        survivorAt = min(survivorAt ?? time, time)
    }

    func deadline(promisedAt: Instant, _ context: Context) -> Instant {
        guard context.log.needsMajority else { return .distantFuture }
        switch context.role {
        case .leader where context.isSolitary: return .distantFuture
        case .member, .leader: return quorumAt.map { ($0 + timeout(context)).next } ?? context.now
        case .joining, .left: return .distantFuture
        case .suspended:
            // On long links, a view that is being formed gets its time first. No view follows from
            // this process's own promise once its election has ended.
            let isOwn: Bool = context.log.promised.proposer == context.me.tag
            let since: Instant = max(isOwn ? .zero : promisedAt, context.log.viewSince)
            let rank: Int = min(context.rank, Timeout.slackRanks)
            return max(
                survivorAt ?? .distantFuture,
                since + context.peers.largestSlack * (6 + rank)
            )
        }
    }

    /// Returns what is due; `leadsQuorum` means that a quorum answers this process as its leader.
    mutating func tick(leadsQuorum: Bool, election: Election, _ context: Context) -> Action? {
        guard context.log.policy.isMajority, context.log.genesis != nil, !context.isLeaving else {
            return nil
        }
        guard context.log.needsMajority else {
            quorumAt = context.now
            return context.role == .suspended && context.log.isMember ? .continueBranch : nil
        }
        if leadsQuorum, context.log.isViewCommitted { quorumAt = context.now }
        let hasQuorum: Bool =
            context.log.isMember && !isForked
            && quorumAt.map { context.now - $0 <= timeout(context) } == true
        guard context.role == .suspended else {
            return hasQuorum || context.role == .joining ? nil : .suspend
        }
        if hasQuorum {
            adoption = nil
            return .resume
        }
        if !election.isRunning, adoption?.contains(context.now) == true { return .repeatAdoption }
        guard !election.isRunning, context.now >= deadline(promisedAt: election.promisedAt, context)
        else { return nil }
        survivorAt = context.now + Timeout.survivorRetry
        return .startBranch
    }

    /// Returns how long a quorum is assumed without news; a leader's word that it has none counts at once.
    private func timeout(_ context: Context) -> Duration {
        let times: DetectionTimes = context.detection
        let base: Duration = times.heartbeat + context.peers.largestSlack * 3
        // A leader reports no quorum while it collects promises, and may wait that long for a member
        // without a vote. Laptops that leave must not make a room with servers refuse writes.
        if context.view?.hasServers == true, isLeaderProposing(context) {
            return base + times.longest + Timeout.slowVote
        }
        let isInformed: Bool = context.isLeading || !context.peers.leaderHasQuorum
        return base + (isInformed ? .zero : times.longest)
    }

    private func isLeaderProposing(_ context: Context) -> Bool {
        let promised: Epoch = max(leaderPromise, context.log.promised)
        return promised > context.log.epoch && promised.proposer == context.log.epoch.proposer
    }
}
