import MeshWire

// A history forgets most of its old views. A view whose parents were dropped names its nearest remaining
// ancestors instead, and marks the gap by one more parent without a proposer.

extension LineageView {
    /// The highest counter among the forgotten views between this view and its parents, if there are any.
    var gap: UInt64? { parents.first { $0.proposer == 0 }?.counter }
}

extension [LineageView] {
    /// The most views that are kept for one absence.
    ///
    /// They are the first view without the node, the next one, and those before, because the node may
    /// not have stored the last views that list it.
    static var viewsPerAbsence: Int { 6 }

    /// Returns the newest `count` views and those around the start of each absence.
    ///
    /// A merged branch may miss the merge and go on from its last view. With `keepsOrigins`, the view
    /// from which such a branch set out stays too, because it shows what the branch has seen. So do the
    /// parents of the newest view, which names that last view for as long as a member is still in it.
    func trimmed(
        toNewest count: Int,
        keeping absences: [Absences.Record],
        keepsOrigins: Bool = true
    ) -> [LineageView] {
        guard self.count > count else { return self }
        var graph: [Epoch: [Epoch]] = [:]
        for view in self { graph[view.epoch] = view.parents }
        var kept: Set<Epoch> = Set(suffix(count).map(\.epoch))
        for since in Set(absences.map(\.since)) {
            kept.formUnion(surroundings(of: since, graph: graph))
        }
        // A view's epoch is higher than its parents', so each parent is resolved before its children.
        let ordered: [LineageView] = sorted { $0.epoch < $1.epoch }
        if keepsOrigins {
            kept.formUnion((last?.parents ?? []).filter { graph[$0] != nil })
            kept.formUnion(Self.origins(of: kept, in: ordered))
        }
        var replacements: [Epoch: [Epoch]] = [:]
        for view in ordered where !kept.contains(view.epoch) {
            let gap: Epoch = Epoch(counter: view.epoch.counter, proposer: 0)
            replacements[view.epoch] = Self.resolve(view.parents + [gap], replacements, kept)
        }
        return filter { kept.contains($0.epoch) }.map { view in
            guard view.parents.contains(where: { replacements[$0] != nil }) else { return view }
            var view: LineageView = view
            view.parents = Self.resolve(view.parents, replacements, kept)
            return view
        }
    }

    /// Returns the newest own ancestor of each of these views that came with a merge.
    private static func origins(of epochs: Set<Epoch>, in ordered: [LineageView]) -> [Epoch] {
        var nearest: [Epoch: Epoch] = [:]
        for view in ordered {
            nearest[view.epoch] =
                view.isOwn ? view.epoch : view.parents.compactMap { nearest[$0] }.max()
        }
        return ordered.filter { epochs.contains($0.epoch) }.compactMap { nearest[$0.epoch] }
    }

    private func surroundings(of epoch: Epoch, graph: [Epoch: [Epoch]]) -> [Epoch] {
        var (found, next): ([Epoch], Int) = ([epoch], 0)
        while next < found.count, found.count < Self.viewsPerAbsence - 1 {
            let earlier: [Epoch] = graph[found[next]] ?? []
            found += earlier.filter { graph[$0] != nil && !found.contains($0) }
            next += 1
        }
        let child: Epoch? = lazy.filter { $0.parents.contains(epoch) }.map(\.epoch).min()
        return found.prefix(Self.viewsPerAbsence - 1) + [child ?? epoch]
    }

    /// Replaces dropped parents by their remaining ancestors, and unites the marks of gaps.
    private static func resolve(
        _ parents: [Epoch],
        _ replacements: [Epoch: [Epoch]],
        _ kept: Set<Epoch>
    ) -> [Epoch] {
        let all: [Epoch] = parents.flatMap { replacements[$0] ?? [$0] }
        let gap: Epoch? = all.filter { $0.proposer == 0 }.max()
        let ancestors: [Epoch] = Set(all).intersection(kept).sorted()
        return (gap.map { [$0] } ?? []) + ancestors.suffix(ConsensusLimits.parents - 1)
    }
}

extension Lineage {
    /// Whether no view of the history was forgotten.
    var isComplete: Bool { views.allSatisfy { $0.gap == nil } }

    /// Whether the history may contain a view that it does not list.
    func mayHaveForgotten(_ epoch: Epoch) -> Bool {
        until(epoch) == nil && hasGap(reaching: epoch)
    }

    /// Whether a view that came with a merge may be one that the history had forgotten.
    ///
    /// The history may then contain more of its entries than it lists.
    func mayHaveRegained(_ epoch: Epoch) -> Bool {
        views.contains { $0.epoch == epoch && !$0.isOwn } && hasGap(reaching: epoch)
    }

    private func hasGap(reaching epoch: Epoch) -> Bool {
        views.contains { $0.gap.map { epoch.counter <= $0 } == true }
    }

    /// Returns the history with those of its forgotten views that `other` lists before a shared one.
    func filled(from other: Lineage) -> Lineage {
        guard !isComplete else { return self }
        let shared: Set<Epoch> = other.past(of: other.common(with: self).map(\.epoch))
        let listed: Set<Epoch> = Set(views.map(\.epoch))
        let forgotten: [LineageView] = other.views.filter {
            shared.contains($0.epoch) && !listed.contains($0.epoch)
        }
        return Lineage(views: forgotten + views, head: head)
    }
}
