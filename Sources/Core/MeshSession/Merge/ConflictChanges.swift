import MeshWire

/// What a merge does to the list of conflicts.
struct ConflictChanges: Sendable {
    /// The list with all changes up to the last ``flush(_:)``.
    var list: ConflictList
    /// The changes one by one; `nil` once they are too many for a merge entry, which then names the whole list.
    private(set) var inline: (settled: [Conflict.ID], added: [Conflict])? = ([], [])
    private var inlineBytes: Int
    private var settled: [Conflict.ID] = []
    private var added: [Conflict] = []

    init(of list: ConflictList, _ paging: Paging) {
        self.list = list
        inlineBytes = paging.patchBytes
    }

    mutating func add(_ conflict: Conflict) { added.append(conflict) }

    /// Takes over what the loser has listed or acknowledged since the fork.
    mutating func reconcile(
        _ id: Conflict.ID,
        base: ConflictList?,
        ours: ConflictList,
        theirs: ConflictList
    ) {
        if var conflict = theirs[id] {
            conflict.lost = conflict.sides(notIn: base?[id])
            conflict.lost = conflict.sides(notIn: ours[id])
            if !conflict.lost.isEmpty { added.append(conflict) }
        } else if ours[id]?.sides(notIn: base?[id]).isEmpty == true {
            // The loser's acknowledgment does not cover what the winner has listed since the fork.
            settled.append(id)
        }
    }

    /// Writes the changes so far into the list.
    mutating func flush(_ paging: Paging) {
        let byteCount: Int =
            added.reduce(0) { $0 + $1.byteCount }
            + settled.reduce(0) { $0 + $1.key.utf8.count + 20 }
        inlineBytes -= byteCount
        if inlineBytes < 0 { inline = nil }
        inline?.settled += settled
        inline?.added += added
        list.remove(exchange(&settled, with: []), paging)
        list.add(exchange(&added, with: []), paging)
    }
}
