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
    private(set) var nextCampaign: Instant
    /// When to go on without a quorum, if the policy allows that.
    private let deadline: Instant

    init(in view: View, within window: Duration, _ context: Context) {
        protected =
            context.log.policy.isMajority && !view.forced ? .zero : context.log.chain.headPosition
        deadline = context.now + window
        // Leaves time to find the others, even where this vote alone is enough.
        nextCampaign = context.now + (view.members.count > 1 ? Timeout.discovery : .zero)
    }

    /// Returns whether the process would still rather wait than start a branch of its own.
    func prefersQuorum(lastChunk: Instant, _ context: Context) -> Bool {
        let end: Instant = deadline + context.peers.largestSlack * 8
        return !hasDiverged && context.now < max(end, lastChunk + Timeout.recoveryDownload)
    }

    mutating func diverge() { hasDiverged = true }

    mutating func didRestore() { protected = .zero }

    /// Returns the members to campaign with, if a campaign is due and could succeed.
    mutating func tick(isIdle: Bool, prefersQuorum: Bool, _ context: inout Context) -> [Member]? {
        guard nextCampaign <= context.now else { return nil }
        let pause: Duration = context.random.duration(in: Timeout.recoveryRetry)
        nextCampaign = context.now + pause + context.peers.largestSlack * 2
        let reachable: [ProcessID] = context.peers.all.filter(\.isReachable).map(\.process).filter {
            !context.log.replica.isBuried($0.tag)
        }
        let needsQuorum: Bool = context.log.needsMajority || prefersQuorum
        guard isIdle, !needsQuorum || Quorum.isPossible(with: reachable.map(\.tag), context) else {
            return nil
        }
        // After a divergence the others would only be left out again, and wait for a view that omits them.
        let isAlone: Bool = hasDiverged && !context.log.needsMajority
        return reachable.prefix(isAlone ? 0 : Limits.members - 1).map {
            context.view?.member(tag: $0.tag) ?? Member(process: $0, ability: 0, joined: .zero)
        }
    }
}
