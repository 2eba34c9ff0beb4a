package import MeshWire

/// What two merging branches know of each other's entries, for a merge without the state at the fork.
package struct SharedHistory: Sendable {
    package enum Side: Sendable { case winner, loser }

    /// The last entry that both branches contain, if it is known.
    package let fork: Position?
    private let winner: Lineage?
    private let loser: Lineage?
    /// The newest shared view that each branch went through itself.
    private var lastShared: (winner: Epoch, loser: Epoch) = (.zero, .zero)
    /// What each branch may have forgotten of the other one.
    private var doubts: (winner: BranchMemory.Doubt, loser: BranchMemory.Doubt) = (.init(), .init())

    /// A history of which nothing is known.
    package init() { (fork, winner, loser) = (nil, nil, nil) }

    init(winner: BranchMemory, loser: BranchMemory) {
        doubts = (winner.doubt(about: loser), loser.doubt(about: winner))
        let (winner, loser): (Lineage, Lineage) = (winner.history, loser.history)
        (self.winner, self.loser) = (winner.filled(from: loser), loser.filled(from: winner))
        let listed: Fork = Fork(loser, winner)
        let isHidden: Bool = doubts.winner.affectsFork || doubts.loser.affectsFork
        fork = listed == .unknown || isHidden ? nil : listed.position
        func last(of own: Lineage, sharedWith other: Lineage) -> Epoch {
            own.common(with: other).filter(\.isOwn).map(\.epoch).max() ?? .zero
        }
        lastShared = (last(of: winner, sharedWith: loser), last(of: loser, sharedWith: winner))
    }

    /// Returns whether a branch wrote an entry before it went through a view that both branches contain.
    ///
    /// The entry must be of its own log. It is not enough to be older than the fork: the branch may
    /// have taken the fork in by a merge.
    package func precedesSharedView(_ position: Position, on side: Side) -> Bool {
        position.epoch < (side == .winner ? lastShared.winner : lastShared.loser)
    }

    /// Returns whether a branch contains an entry of the other one, or `nil` if it has forgotten that.
    package func contains(_ position: Position, on side: Side) -> Bool? {
        let (own, other): (Lineage?, Lineage?) = side == .winner ? (winner, loser) : (loser, winner)
        guard let own, let other else { return nil }
        guard own.mayHaveForgotten(position.epoch) else {
            if own.covers(position) { return true }
            // A view that was forgotten and came back with a merge may be listed only in part.
            let isForgotten: Bool = doubts.winner.affectsFork || doubts.loser.affectsFork
            return isForgotten && own.mayHaveRegained(position.epoch) ? nil : false
        }
        guard let fork else { return nil }
        if position > fork { return false }
        let hidden: Set<Epoch> = (side == .winner ? doubts.winner : doubts.loser).views
        return other.until(position.epoch) == nil || hidden.contains(position.epoch) ? nil : false
    }

    /// Returns whether an entry may be a merge, which repeats changes that were first made elsewhere.
    package func isMerge(_ position: Position, on side: Side) -> Bool {
        (side == .winner ? winner : loser)?.views.contains {
            $0.epoch == position.epoch && $0.index &+ 1 == position.index && $0.parents.count > 1
        } == true
    }

    /// Returns the views that a merged history will list, although they may also lie in its gaps.
    ///
    /// One branch lists such a view, and the other may have forgotten it. `taken` are the loser's views
    /// that the merge adds to the winner's.
    func regained(
        adding taken: [LineageView],
        to winner: Lineage,
        from loser: Lineage
    ) -> [Epoch] {
        let returning: [LineageView] = taken.filter {
            contains(Position(epoch: $0.epoch, index: $0.index), on: .winner) == nil
        }
        guard taken.contains(where: { $0.gap != nil }) else { return returning.map(\.epoch) }
        let unknownToGaps: [LineageView] = winner.views.filter { view in
            loser.mayHaveForgotten(view.epoch) && fork.map { view.epoch <= $0.epoch } != false
        }
        return (returning + unknownToGaps).map(\.epoch)
    }
}
