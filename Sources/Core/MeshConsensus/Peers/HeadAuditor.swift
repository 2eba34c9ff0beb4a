import MeshWire

/// Detects a leader that shows different histories to different members.
///
/// Each second, the leader signs its committed head for all, and each follower passes the newest on to
/// one other. A leader that is caught loses the lead, but what it answered meanwhile may be lost.
struct HeadAuditor: Sendable {
    private var nextRound: Instant
    /// The newest heads of the current leader, oldest first.
    private var heads: [SignedHead] = []
    /// Limits the signatures that are checked.
    private var checks: TokenBucket = TokenBucket(
        RateLimit(perSecond: ConsensusLimits.headsChecked)
    )
    /// Selects the member that gets the newest head.
    private var turn: Int = 0

    init(now: Instant) { nextRound = now }

    func deadline(_ context: Context) -> Instant {
        context.signing != nil && context.log.isMember ? nextRound : .distantFuture
    }

    mutating func didInstallView(now: Instant) { (heads, nextRound) = ([], now + Timeout.period) }

    mutating func tick(_ context: inout Context) {
        guard context.now >= deadline(context), let signing = context.signing,
            let view = context.view
        else { return }
        nextRound = context.now + Timeout.period
        let others: [ProcessID] = view.members.map(\.process).filter { $0 != context.me }
        guard !others.isEmpty else { return }
        if context.isLeading {
            let index: UInt64 = context.log.commit
            guard context.isUsable, let hash = context.log.chain.hash(at: index) else { return }
            var head: SignedHead = SignedHead(epoch: view.epoch, index: index, hash: hash)
            head.signature = signing.sign(.head, head.signedBytes)
            for process in others { context.send(.head(head), to: process) }
        } else if let newest = heads.last {
            turn &+= 1
            context.send(.head(newest), to: others[turn % others.count])
        }
    }

    mutating func receive(_ head: SignedHead, _ context: inout Context) {
        guard let signing = context.signing, let view = context.view, head.epoch == view.epoch,
            !context.isLeading, let leader = view.leader, !context.peers.isDistrusted(leader.tag),
            !heads.contains(head), checks.take(now: context.now)
        else { return }
        guard signing.verify(.head, leader.nodeID, head.signedBytes, head.signature) else {
            return context.statistics.badSignatures += 1
        }
        let other: SignedHead? = heads.first { $0.index == head.index && $0.hash != head.hash }
        heads = heads.suffix(ConsensusLimits.heads - 1) + [head]
        let contradictsLog: Bool =
            context.log.chain.position(at: head.index)?.epoch == head.epoch
            && !context.log.chain.holds(head.index, head.hash)
        guard other != nil || contradictsLog else { return }
        context.peers.distrust(leader)
        context.statistics.equivocations += 1
        context.emit(.evidence(against: leader, head, other))
        for process in view.members.map(\.process) where process != context.me && process != leader
        {
            context.send(.head(head), to: process)
            if let other { context.send(.head(other), to: process) }
        }
    }
}
