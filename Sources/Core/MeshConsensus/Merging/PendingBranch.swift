import MeshWire

/// Offers a branch that this process left for a merge, until that merge has committed.
///
/// Under the majority policy, a later view can drop an uncommitted merge entry. The branch is then offered
/// to the new leader, so that its acknowledged writes are not lost.
struct PendingBranch: Sendable {
    private static let offerLimit: Int = 60

    private(set) var nextOffer: Instant = .distantFuture
    private var offerCount: Int = 0

    /// Keeps the current branch before its log is replaced by that of `winner`.
    mutating func keep(leavingFor winner: Replica, _ context: inout Context) {
        guard context.log.policy.isMajority, context.log.pendingBranch == nil,
            context.role != .joining, !context.log.showsLostBranch
        else { return }
        let history: Lineage = Lineage(views: winner.lineage, head: winner.applied.index)
        let merger: BranchMerger = BranchMerger(context.log)
        context.log.setPendingBranch(merger.handover(to: history, nonce: 0, echoed: 0))
        let delay: Duration = Timeout.pendingBranchOffer.duration(slack: .zero)
        scheduleOffers(from: context.now + delay, context)
    }

    mutating func scheduleOffers(from time: Instant, _ context: Context) {
        nextOffer = context.log.pendingBranch == nil ? .distantFuture : time
        offerCount = 0
    }

    /// Keeps a slow transfer of the branch's pages from using up its offers.
    mutating func didServePages() { offerCount = 0 }

    /// Offers the branch to the leader when that is due, or returns it if this process is the leader.
    mutating func tick(_ context: inout Context) -> Message.Branch? {
        guard nextOffer != .distantFuture else { return nil }
        let isSettled: Bool = !context.log.showsLostBranch && context.isUsable
        if isSettled, offerCount == Self.offerLimit { context.log.setPendingBranch(nil) }
        guard let branch = context.log.pendingBranch else {
            self = PendingBranch()
            return nil
        }
        guard nextOffer <= context.now else { return nil }
        nextOffer = context.now + context.timeout(.pendingBranchOffer)
        guard isSettled, let leader = context.view?.leader else { return nil }
        offerCount += 1
        guard leader != context.me else { return branch }
        context.send(.branch(branch), to: leader)
        return nil
    }
}
