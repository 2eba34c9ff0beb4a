import MeshWire

/// A restarted process that has its predecessor's log and vote, but is in no view yet.
///
/// It asks to join any view that it finds, and meanwhile proposes one of all the processes it reaches.
struct Recovery: Sendable {
    /// The end of the recovered log if another branch could lack it, or else zero.
    ///
    /// The stored commit index lags, so any of these entries may have been acknowledged.
    var protected: Position
    /// When to go on without a quorum, if the policy allows that.
    let deadline: Instant
    var nextCampaign: Instant
    /// Whether a running view lacks part of the recovered log, so that only a merge can unite them.
    var hasDiverged: Bool = false
}

extension ConsensusCore {
    /// Whether a recovering process would still rather wait than start a branch of its own.
    var prefersQuorum: Bool {
        guard let recovery, !recovery.hasDiverged else { return false }
        return now < max(recovery.deadline + largestSlack * 8, lastChunk + .seconds(1))
    }

    mutating func recover(_ state: RecoveredState, within window: Duration, now time: Instant) {
        enter(time)
        precondition(state.kind == me.kind, "a process recovers only its own store")
        policy = state.header.policy
        adoptGenesis(state.header.genesis)
        (log, replica, checkpoints) = (state.log, state.replica, state.checkpoints)
        commit = max(state.header.commit, replica.applied.index)
        view = newestView(of: log) ?? replica.view
        promised = state.header.promised
        counterSeen = max(promised.counter, log.headPosition.epoch.counter)
        (promisedAt, lastChunk) = (now - .seconds(60), now - .seconds(60))
        pendingBranch = state.header.pendingBranch.map { PendingBranch(branch: $0, nextOffer: now) }
        writer = LogWriter(state)
        applyCommitted()
        output.events = [.stateReplaced(replica.applied)]
        guard let view else { return }
        recovery = Recovery(
            protected: policy.isMajority && !view.forced ? .zero : log.headPosition,
            deadline: now + window,
            // Leaves time to find the others, even where this vote alone is enough.
            nextCampaign: now + .milliseconds(view.members.count > 1 ? 300 : 0)
        )
        become(.suspended)
    }

    mutating func tickRecovery() {
        guard let due = recovery?.nextCampaign, due <= now else { return }
        let pause: Duration = random.duration(in: .milliseconds(40)...(.milliseconds(160)))
        let next: Instant = now + pause + largestSlack * 2
        recovery?.nextCampaign = next
        guard attempt == nil, catchUp?.target == nil, now >= nextPatienceDue,
            !followsMajority && !prefersQuorum || mayOutweigh(with: reachable.map(\.tag))
        else { return }
        // After a divergence the others would only be left out again, and wait for a view that omits them.
        let isAlone: Bool = recovery?.hasDiverged == true && !followsMajority
        campaign(
            members: reachable.prefix(isAlone ? 0 : Limits.members - 1).map {
                view?.member(tag: $0.tag) ?? Member(process: $0, ability: 0, joined: .zero)
            }
        )
    }

    /// Ends the wait for a promised view, if a beacon shows that it was formed without this process.
    mutating func noteExclusion(from epoch: Epoch) {
        guard recovery != nil, epoch.proposer == promised.proposer, epoch >= promised else {
            return
        }
        promisedAt = now - .seconds(60)
    }

    private var reachable: [ProcessID] {
        links.values.filter { $0.isReachable && !replica.isBuried($0.process.tag) }.map(\.process)
    }

    /// Whether this process and those with these tags could form a primary view.
    func mayOutweigh(with others: [UInt64]) -> Bool {
        let tags: [UInt64] = [me.tag] + others
        return knownRequired.united(promisedBy: tags).areOutweighed(by: votes(of: tags))
    }
}
