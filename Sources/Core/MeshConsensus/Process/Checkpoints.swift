import MeshWire

extension Replica {
    /// Returns whether this state contains every entry that two later histories have in common.
    ///
    /// The state at their fork may not: each of them can since have taken in more of an earlier view, by
    /// merging a branch that stayed in it. A merge from this state would count those entries as changes of both.
    func isBase(of left: Lineage, and right: Lineage) -> Bool {
        let past: Lineage = Lineage(views: lineage, head: applied.index)
        return left.common(with: right).map(\.epoch).allSatisfy { epoch in
            let last: UInt64 = min(left.until(epoch) ?? 0, right.until(epoch) ?? 0)
            return past.covers(Position(epoch: epoch, index: last)) || past.mayHaveForgotten(epoch)
        }
    }
}

extension [Replica] {
    /// What the pages of the older checkpoints may take besides the present state, however small that is.
    private static var spareBytes: Int { 4 << 20 }

    /// Drops checkpoints while there are more than `limit`, or the older ones take more than half of the state.
    mutating func trim(to limit: Int, for current: Replica) {
        if count > limit { dropOne(for: current) }
        guard count > 1 else { return }
        let present: [any Page] = current.machine.pages
        let allowed: Int = Swift.max(Self.spareBytes, present.reduce(0) { $0 + $1.bytes.count } / 2)
        while count > 1 {
            var seen: Set<Digest> = Set(present.map(\.digest))
            let extra: Int = dropLast().flatMap(\.machine.pages).reduce(0) {
                $0 + (seen.insert($1.digest).inserted ? $1.bytes.count : 0)
            }
            guard extra > allowed else { return }
            dropOne(for: current)
        }
    }

    /// Drops the checkpoint that a merge is least likely to need.
    ///
    /// A checkpoint is needed while a node that was lost just after it is absent. If all are needed, the
    /// newer half stays, and so do those for nodes with disks as long as possible.
    private mutating func dropOne(for current: Replica) {
        let absences: [[Absences.Record]] = map { checkpoint in
            let next: [Epoch] = current.lineage.filter {
                $0.index == checkpoint.applied.index + 1
                    && $0.parents.contains(checkpoint.applied.epoch)
            }.map(\.epoch)
            return current.absences.records.filter { next.contains($0.since) }
        }
        let dropped: Int? =
            absences.firstIndex(where: \.isEmpty)
            ?? absences.dropLast((count - 1) / 2).firstIndex { !$0.contains(where: \.isDurable) }
        remove(at: dropped ?? 0)
    }
}
