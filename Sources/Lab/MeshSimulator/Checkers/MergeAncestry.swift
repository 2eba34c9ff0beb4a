import MeshWire

/// Knows which entries each merge of a run brought in, even from views that the nodes have forgotten.
struct MergeAncestry: Sendable {
    /// The last index of each view that a history contains.
    private typealias Reach = [Epoch: UInt64]

    /// For each merge entry, the last entry of the branch that it took in.
    private var heads: [Position: Position] = [:]

    mutating func record(mergeAt position: Position, of head: Position) { heads[position] = head }

    /// Returns a test for the entries that the losing branch of a merge had, and the winning one lacked.
    func entriesBrought(byMergeAt position: Position, _ branches: Branches) -> (Position) -> Bool {
        let before: Position = Position(epoch: position.epoch, index: position.index - 1)
        let (old, new): (Reach, Reach) = (
            reach(of: before, branches), reach(of: position, branches)
        )
        return { Self.contains($0, in: new) && !Self.contains($0, in: old) && $0 != position }
    }

    private func reach(of head: Position, _ branches: Branches) -> Reach {
        var (reach, open, remaining): (Reach, [Position], [Position: Position]) = (
            [:], [head], heads
        )
        while let next = open.popLast() {
            var path: Reach = branches.path(to: next.epoch)
            path[next.epoch] = next.index
            reach.merge(path, uniquingKeysWith: max)
            for merge in remaining.keys.sorted() where Self.contains(merge, in: reach) {
                open += remaining.removeValue(forKey: merge).map { [$0] } ?? []
            }
        }
        return reach
    }

    private static func contains(_ position: Position, in reach: Reach) -> Bool {
        reach[position.epoch].map { position.index <= $0 } ?? false
    }
}
