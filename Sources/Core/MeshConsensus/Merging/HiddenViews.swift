import MeshWire

/// Finds the views of another history that a history may contain, although it no longer lists them.
///
/// A forgotten view leaves a gap before its first remaining descendant, which inherits its parents.
/// A view therefore fits only into a gap that reaches its counter and follows its parents.
struct HiddenViews: Sendable {
    /// The views that both histories are known to contain.
    let shared: Set<Epoch>
    /// The other views of the other history that fit into a gap.
    private(set) var possible: Set<Epoch> = []
    /// Whether a gap outside the shared past may hold a common view, which would move the fork.
    private(set) var mayHideFork: Bool = false

    /// The listed views that every gap names, if it holds one of their children.
    private let anchors: Set<Epoch>

    /// A gap may have formed while the views up to the counter `forgottenThrough` were not listed.
    init(in history: Lineage, of other: Lineage, forgottenThrough: UInt64) {
        let common: [Epoch] = history.common(with: other).map(\.epoch)
        shared = history.past(of: common).union(other.past(of: common)).filter { $0.proposer != 0 }
        anchors = Set(history.views.map(\.epoch).filter { $0.counter > forgottenThrough })
        let gaps: [LineageView] = history.views.filter { $0.gap != nil }
        let laterGaps: [LineageView] = gaps.filter { !shared.contains($0.epoch) }
        // A history that lacks a view lacks its descendants too, and they have higher epochs.
        var lacking: Set<Epoch> = []
        for view in other.views.sorted(by: { $0.epoch < $1.epoch })
        where !shared.contains(view.epoch) {
            let parents: [Epoch] = view.parents.filter { $0.proposer != 0 }
            let open: [Epoch] = parents.filter { !lacking.contains($0) }
            if view.gap != nil, !laterGaps.isEmpty {
                // Both may have forgotten the same branch, and in an incomplete account its origin too.
                let isUnbound: Bool = forgottenThrough > 0 || parents.isEmpty
                let fits: Bool =
                    !open.isEmpty && laterGaps.contains { mayHoldBranch(from: open, before: $0) }
                if isUnbound || fits { mayHideFork = true }
            }
            let places: [LineageView] =
                open.count < parents.count ? [] : gaps.filter { mayHold(view, before: $0) }
            if places.isEmpty { lacking.insert(view.epoch) } else { possible.insert(view.epoch) }
            if places.contains(where: { !shared.contains($0.epoch) }) { mayHideFork = true }
        }
    }

    /// Whether `view` fits into the gap before `successor`.
    private func mayHold(_ view: LineageView, before successor: LineageView) -> Bool {
        guard view.epoch.counter <= successor.gap ?? 0 else { return false }
        let parents: [Epoch] = view.parents.filter { $0.proposer != 0 }
        return view.gap == nil
            ? parents.filter(anchors.contains).allSatisfy(successor.parents.contains)
            : mayHoldBranch(from: parents, before: successor)
    }

    /// Whether the gap before `successor` may hold a branch whose start the other history has forgotten.
    ///
    /// `origins` are the nearest ancestors of that branch that the other history lists.
    private func mayHoldBranch(from origins: [Epoch], before successor: LineageView) -> Bool {
        guard let oldest = origins.min(), origins.allSatisfy(anchors.contains) else { return true }
        return successor.parents.contains { $0 >= oldest && shared.contains($0) }
    }
}
