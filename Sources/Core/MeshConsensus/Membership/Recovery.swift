import MeshWire

/// A restarted process that has its predecessor's log and vote, but is in no view yet.
///
/// It asks to join any view that it finds, and meanwhile proposes one of all the processes it reaches.
struct Recovery: Sendable {
    /// The end of the recovered log, or zero once a state that contains it has replaced it.
    ///
    /// The stored commit index lags, so any of these entries may have been acknowledged.
    private(set) var protected: Position
    /// Whether a running view lacks part of the recovered log, so that only a merge can unite them.
    private(set) var hasDiverged: Bool = false
    private var nextCampaign: Instant
    /// When the next campaign would be due without any slack.
    private var pauseEnd: Instant
    /// When to go on without a quorum.
    private var deadline: Instant

    init(in view: View, within window: Duration, _ context: Context) {
        protected =
            context.log.chain.headPosition
        deadline = context.now + window
        // Leaves time to find the others, even where this vote alone is enough.
        nextCampaign = context.now + (view.members.count > 1 ? Timeout.discovery : .zero)
        pauseEnd = nextCampaign
    }

    /// Returns when to tick next; a long pause is interrupted to see whether the slack has shrunk.
    func nextTick(now: Instant) -> Instant { min(nextCampaign, now + Timeout.period) }

    /// Returns whether the process would still rather wait than start a branch of its own.
    func prefersQuorum(lastChunk: Instant, _ context: Context) -> Bool {
        let end: Instant = deadline + context.peers.largestSlack * 8
        let extended: Instant = min(
            lastChunk + Timeout.recoveryDownload,
            deadline + Timeout.longestRecoveryDownload
        )
        return !hasDiverged && context.now < max(end, extended)
    }

    mutating func stopWaiting(now: Instant) {
        deadline = min(deadline, now)
        nextCampaign = min(nextCampaign, now)
    }

    mutating func diverge() { hasDiverged = true }

    mutating func didRestore() { protected = .zero }

    /// Returns the members to campaign with, if a campaign is due and could succeed.
    mutating func tick(isIdle: Bool, prefersQuorum: Bool, _ context: inout Context) -> [Member]? {
        let slack: Duration = context.peers.largestSlack * 2
        nextCampaign = min(nextCampaign, pauseEnd + slack)
        guard nextCampaign <= context.now else { return nil }
        pauseEnd = context.now + context.random.duration(in: Timeout.recoveryRetry)
        nextCampaign = pauseEnd + slack
        let reachable: [ProcessID] = context.peers.all.filter(\.isReachable).map(\.process).filter {
            !context.log.replica.isBuried($0.tag)
        }
        let tags: [UInt64] = reachable.map(\.tag)
        guard isIdle, !prefersQuorum || Quorum.isPossible(with: tags, context) else {
            return nil
        }
        // After a divergence the others would only be left out again, and wait for a view that omits them.
        return reachable.prefix(hasDiverged ? 0 : Limits.members - 1).map {
            context.view?.member(tag: $0.tag) ?? Member(process: $0, ability: 0, joined: .zero)
        }
    }
}
