import MeshWire

/// Collects the joins, departures and removals that a leader puts into its next view.
struct MembershipManager: Sendable {
    /// A process that is fetching the log in order to join.
    private struct Learner: Sendable {
        let member: Member
        /// Whether it is close enough to the head to become a member.
        var isReady: Bool = false
        var seenAt: Instant
    }

    /// Probes a member whose node asks to join as another process.
    private struct Challenge: Sendable {
        let member: ProcessID
        let since: Instant
        var probeCount: Int = 0

        var nextProbe: Instant? {
            probeCount < 3 ? since + Timeout.challengeProbe * probeCount : nil
        }
    }

    /// The most entries that a learner may lack when it becomes a member.
    private static let readyLag: UInt64 = 64
    private static let viewsPerPeriod: Int = 4

    private var learners: TagMap<Learner> = TagMap()
    private var challenges: TagMap<Challenge> = TagMap()
    private var leaving: [ProcessID] = []
    private var expelled: [ProcessID] = []
    /// When the learners that are ready join.
    private var joinAt: Instant?
    private var recentViews: [Instant] = []

    var summary: String { "learners \(learners.count), challenges \(challenges.count)" }
    /// Whether a view change is due or near.
    var hasRequests: Bool { isChangeDue(now: .distantFuture) }

    func isChangeDue(now: Instant) -> Bool {
        !leaving.isEmpty || !expelled.isEmpty || joinAt.map { now >= $0 } ?? false
    }

    /// Returns whether a primary view has to be replaced only because the room's voters have changed.
    static func areVotersOutdated(in view: View, _ context: Context) -> Bool {
        // Servers outrank all others.
        let hasFirstServer: Bool = view.primary && !view.hasServers && view.members[0].isServer
        return hasFirstServer || view.absentVoters.contains(where: context.retired.contains)
    }

    /// Returns whether the rate limit allows a view change that no failure forces.
    func mayChangeView(now: Instant) -> Bool {
        recentViews.count { now - $0 < Timeout.period } < Self.viewsPerPeriod
    }

    func deadline(_ context: Context) -> Instant {
        let challenge: Instant = challenges.values.reduce(.distantFuture) {
            min($0, $1.nextProbe ?? $1.since + context.timeout(.challengeLifetime))
        }
        return learners.values.reduce(challenge) {
            min($0, $1.seenAt + context.timeout(.learnerLifetime))
        }
    }

    // MARK: Requests

    /// Returns whether a process may learn the log, and notes how far it is.
    mutating func admit(
        _ join: Message.Join,
        of process: ProcessID,
        _ context: inout Context
    ) -> Bool {
        guard let view = context.view else { return false }
        let former: ProcessID? = view.members.first { $0.process.nodeID == process.nodeID }?.process
        if let refusal = refusal(of: process, former: former, view: view, context) {
            context.send(.offer(.refusal(refusal)), to: process)
            return false
        }
        guard former.map({ isGone($0, successor: process, &context) }) ?? true else { return false }
        let member: Member = Member(process: process, ability: join.ability, joined: .zero)
        var learner: Learner = learners[process.tag] ?? Learner(member: member, seenAt: context.now)
        guard learners[process.tag] != nil || learners.count < ConsensusLimits.learners else {
            return false
        }
        let isReady: Bool = join.heads.contains {
            context.log.chain.holds($0.index, $0.hash)
                && context.log.head - $0.index <= Self.readyLag
                && context.log.isNearHead($0.index)
        }
        (learner.seenAt, learner.isReady) = (context.now, learner.isReady || isReady)
        learners[process.tag] = learner
        if isReady, joinAt == nil { joinAt = context.now + context.configuration.joinBatching }
        return true
    }

    mutating func recordProgress(of process: ProcessID, now: Instant) {
        learners.update(process.tag) { $0.seenAt = now }
    }

    mutating func receiveLeave(of process: ProcessID, _ context: Context) {
        guard context.isLeading, context.view?.contains(process) == true, !leaving.contains(process)
        else { return }
        leaving.append(process)
    }

    mutating func expel(_ process: ProcessID, _ context: inout Context) {
        // The list of absent members is current only once this view is applied.
        let isAbsent: Bool =
            context.log.replica.view?.epoch == context.view?.epoch
            && context.log.replica.estranged.contains(process)
        guard context.isLeading, process != context.me,
            context.view?.contains(process) == true || isAbsent, !expelled.contains(process)
        else { return }
        expelled.append(process)
        context.send(.kicked, to: process)
    }

    mutating func tick(_ context: inout Context) {
        let now: Instant = context.now
        challenges.updateAll { _, challenge in
            guard let due = challenge.nextProbe, now >= due else { return }
            challenge.probeCount += 1
            let nonce: UInt64 = context.random.next()
            let probe: Message.Probe = Message.Probe(nonce: nonce, target: challenge.member.tag)
            context.send(.probe(probe), to: challenge.member)
        }
        challenges.removeAll { now - $0.since > context.timeout(.challengeLifetime) }
        learners.removeAll { now - $0.seenAt > context.timeout(.learnerLifetime) }
        if let due = joinAt, now >= due, !learners.values.contains(where: \.isReady) {
            joinAt = nil
        }
    }

    // MARK: Views

    /// Returns the view after `view`: without suspects and those who go, and with the learners that are ready.
    func proposal(after view: View, without suspects: [UInt64], _ context: Context) -> Proposal {
        let gone: [ProcessID] = leaving + expelled
        var members: [Member] = view.members.filter {
            !suspects.contains($0.process.tag) && !gone.contains($0.process)
        }
        var departed: [ProcessID] = gone.filter {
            view.contains($0) || context.log.replica.estranged.contains($0)
        }
        for learner in learners.values where learner.isReady && members.count < Limits.members {
            // Of a node's processes, the one that asked last replaces the others.
            let node: NodeID = learner.member.process.nodeID
            if learners.values.contains(where: {
                $0.member.process.nodeID == node && $0.seenAt > learner.seenAt
            }) {
                continue
            }
            departed += members.map(\.process).filter { $0.nodeID == node && view.contains($0) }
            members = members.filter { $0.process.nodeID != node } + [learner.member]
        }
        return Proposal(.change, members: members, leavers: leaving, departed: departed)
    }

    mutating func didPropose() { joinAt = nil }

    mutating func resign() { (leaving, expelled, joinAt) = ([], [], nil) }

    mutating func didInstall(_ view: View, _ context: Context) {
        let isLeader: Bool = view.epoch.proposer == context.me.tag
        (challenges, joinAt, recentViews) = (
            TagMap(), nil, recentViews.suffix(Self.viewsPerPeriod - 1) + [context.now]
        )
        leaving.removeAll { !isLeader || !view.contains($0) }
        expelled.removeAll { !isLeader || !view.contains($0) }
        // A late request of a dead process must not replace its successor without a challenge.
        learners.removeAll { learner in
            !isLeader
                || view.members.contains { $0.process.nodeID == learner.member.process.nodeID }
        }
    }

    private func refusal(
        of process: ProcessID,
        former: ProcessID?,
        view: View,
        _ context: Context
    ) -> JoinRefusal? {
        if context.log.replica.isBuried(process.tag) { return .buried }
        if view.member(tag: process.tag) != nil { return .tagCollision }
        if former == context.me { return .duplicateIdentity }
        return former == nil && view.members.count >= Limits.members ? .full : nil
    }

    /// Returns whether a member has failed to answer its challenge; if it answers, the successor is refused.
    private mutating func isGone(
        _ member: ProcessID,
        successor: ProcessID,
        _ context: inout Context
    ) -> Bool {
        guard let since = challenges[successor.tag]?.since else {
            if challenges.count < ConsensusLimits.learners {
                challenges[successor.tag] = Challenge(member: member, since: context.now)
            }
            return false
        }
        guard context.now - since > context.timeout(.challenge, for: member) else { return false }
        guard let link = context.peers[member.tag], link.isReachable, link.lastHeard > since else {
            return true
        }
        challenges[successor.tag] = nil
        context.send(.offer(.refusal(.duplicateIdentity)), to: successor)
        return false
    }
}
