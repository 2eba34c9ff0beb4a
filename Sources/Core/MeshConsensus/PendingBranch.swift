import MeshWire

/// A branch that this process left for a merge that has not committed yet.
///
/// Under the majority policy, a later view can drop an uncommitted merge entry. The branch is then offered
/// to the new leader, so that its acknowledged writes are not lost.
struct PendingBranch: Sendable {
    let branch: Message.Branch
    var nextOffer: Instant
    var offersLeft: Int = 60
}

extension ConsensusCore {
    /// Keeps the current branch before its log is replaced by that of `winner`.
    mutating func keepBranch(leavingFor winner: Replica) {
        let history: Lineage = Lineage(views: winner.lineage, head: winner.applied.index)
        guard policy.isMajority, pendingBranch == nil, role != .joining, displayed == nil,
            let branch = handover(to: history, nonce: 0, echoed: 0)
        else { return }
        pendingBranch = PendingBranch(branch: branch, nextOffer: now + .milliseconds(500))
    }

    mutating func tickPendingBranch() {
        guard let pending = pendingBranch else { return }
        let isSettled: Bool = displayed == nil && isUsable
        if isSettled, isMerged(pending.branch) || pending.offersLeft == 0 {
            return pendingBranch = nil
        }
        guard pending.nextOffer <= now else { return }
        pendingBranch?.nextOffer = now + .milliseconds(500) + largestSlack * 6
        guard isSettled, let leader = view?.leader else { return }
        pendingBranch?.offersLeft -= 1
        if leader == me {
            merge(pending: pending.branch)
        } else {
            send(.branch(pending.branch), to: leader)
        }
    }

    /// Leader: merges the former branch of a member, unless the log contains it.
    mutating func merge(pending branch: Message.Branch) {
        guard policy.isMajority, mayTalk, talk == nil, !isMerged(branch), let view,
            let handed = read(branch)
        else { return }
        begin(
            .merge,
            members: view.members,
            leavers: [],
            departed: [],
            proof: [branch.epoch],
            branch: handed
        )
    }

    private func isMerged(_ branch: Message.Branch) -> Bool {
        replica.lineage.contains { $0.epoch == branch.head.epoch && $0.until >= branch.head.index }
    }
}
