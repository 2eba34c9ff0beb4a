import MeshWire

/// A restarted process that has its predecessor's log and vote, but is in no view yet.
///
/// It asks to join any view that it finds, and meanwhile proposes one of all the processes it reaches.
struct Recovery: Sendable {
    /// The end of the recovered log if another branch could lack it, or else zero.
    ///
    /// The stored commit index lags, so any of these entries may have been acknowledged.
    private(set) var protected: Position
    /// Whether a running view lacks part of the recovered log, so that only a merge can unite them.
    private(set) var hasDiverged: Bool = false
    private var nextCampaign: Instant
    /// When the next campaign would be due without any slack.
    private var pauseEnd: Instant
    /// When to go on without a quorum, if the policy allows that.
    private let deadline: Instant
    /// The tags of the processes that were reachable when a campaign was last due.
    private var asked: [UInt64] = []
    /// When they are asked again after they turned out to be too few, and the pause until then.
    private var retry: (time: Instant, pause: Duration)?

    init(in view: View, within window: Duration, _ context: Context) {
        protected =
            context.log.policy.isMajority && !view.forced ? .zero : context.log.chain.headPosition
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
        return !hasDiverged && context.now < max(end, lastChunk + Timeout.recoveryDownload)
    }

    mutating func diverge() { hasDiverged = true }

    mutating func didRestore() { protected = .zero }

    /// Spaces out the campaigns with the same processes, because each promise is a write to every disk.
    mutating func didFindTooFew(now: Instant, pauseUntil end: Instant) {
        let pauses: ClosedRange<Duration> = Timeout.futileCampaign
        let pause: Duration = min(
            retry.map { $0.pause * 2 } ?? pauses.lowerBound,
            pauses.upperBound
        )
        retry = (max(now + pause, end), pause)
    }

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
        if exchange(&asked, with: tags) != tags { retry = nil }
        if context.log.needsMajority, let retry, context.now < retry.time { return nil }
        let needsQuorum: Bool = context.log.needsMajority || prefersQuorum
        guard isIdle, !needsQuorum || Quorum.isPossible(with: tags, context) else {
            return nil
        }
        // After a divergence the others would only be left out again, and wait for a view that omits them.
        let isAlone: Bool = hasDiverged && !context.log.needsMajority
        return reachable.prefix(isAlone ? 0 : Limits.members - 1).map {
            context.view?.member(tag: $0.tag) ?? Member(process: $0, ability: 0, joined: .zero)
        }
    }
}
