import MeshWire

/// What one side of a merge remembers of its past.
///
/// The newest view that two histories list is their fork only if neither has forgotten a later one.
struct BranchMemory {
    /// What a side may have forgotten of another one.
    struct Doubt {
        /// The views that only the other side lists, and that this one may contain as well.
        var views: Set<Epoch> = []
        /// Whether the newest view that both list may not be the fork.
        var affectsFork: Bool = false
    }

    let history: Lineage
    let absences: Absences
    let members: [NodeID]

    /// Returns what this side may have forgotten of `other`.
    func doubt(about other: BranchMemory) -> Doubt {
        guard !history.isComplete else { return Doubt() }
        let hidden: HiddenViews = HiddenViews(
            in: history,
            of: other.history,
            forgottenThrough: absences.forgottenThrough
        )
        guard !hasMissed(other, since: hidden.shared) else { return Doubt() }
        return Doubt(views: hidden.possible, affectsFork: hidden.mayHideFork)
    }

    /// Whether `other` is one node that has been alone since the shared views, and is on record as such.
    ///
    /// Its views could have come here only with a later record of it. The loss of such a record is
    /// noted only for a node with a disk.
    private func hasMissed(_ other: BranchMemory, since shared: Set<Epoch>) -> Bool {
        guard let fork = shared.max(), absences.forgottenThrough <= fork.counter else {
            return false
        }
        let wasAlone: Bool = other.history.views.allSatisfy {
            shared.contains($0.epoch) || $0.epoch > fork && $0.isOwn && $0.tags.count == 1
        }
        return wasAlone
            && absences.records.contains {
                $0.isDurable && other.members == [$0.node]
                    && history.parents(of: $0.since).contains(fork)
            }
    }
}
