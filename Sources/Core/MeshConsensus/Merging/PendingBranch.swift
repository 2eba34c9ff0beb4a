import MeshWire

/// Offers a branch that an earlier version has stored, until a merge of it has committed.
///
/// In a `majority` room of Huddle 1.x, a later view could drop a merge that had not committed, so a member
/// stored the branch that it had left. Today no entry is dropped.
struct PendingBranch: Sendable {
    private static let offerLimit: Int = 60

    private(set) var nextOffer: Instant = .distantFuture
    private var offerCount: Int = 0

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
        if isSettled, offerCount == Self.offerLimit { context.log.dropPendingBranch() }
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
