import MeshWire

extension [Replica] {
    /// Drops the checkpoint that a merge is least likely to need, if there are more than `limit`.
    ///
    /// A checkpoint is needed while a node that was lost just after it is absent. If all are needed, the
    /// newer half stays, and so do those for nodes with disks as long as possible.
    mutating func trim(to limit: Int, for current: Replica) {
        guard count > limit else { return }
        let absences: [[Absences.Record]] = map { checkpoint in
            let next: [Epoch] = current.lineage.filter {
                $0.index == checkpoint.applied.index + 1
                    && $0.parents.contains(checkpoint.applied.epoch)
            }.map(\.epoch)
            return current.absences.records.filter { next.contains($0.since) }
        }
        let dropped: Int? =
            absences.firstIndex(where: \.isEmpty)
            ?? absences.dropLast(limit / 2).firstIndex { !$0.contains(where: \.isDurable) }
        remove(at: dropped ?? 0)
    }
}
