import MeshWire

/// What a merge does to one session's values: it collects changes, fits them in and applies them.
struct TableChanges: Sendable {
    let session: SessionID
    /// The loser's session that the changes come from.
    let source: SessionID
    /// The values before the merge, and after it once ``build(keeping:budget:_:)`` has finished.
    private(set) var table: ValueTable
    /// What the accepted changes would add to a merge entry.
    private(set) var byteCount: Int = 0
    private var totals: ValueTotals
    private var proposed: [RoomPatch.Value] = []
    private var fittedCount: Int = 0
    private var writes: [RoomPatch.Value] = []
    private var removals: [RoomPatch.Value] = []
    private var builtCount: Int = 0
    private var reuse: PageReuse

    init(of session: RoomSession, from source: RoomSession) {
        self.session = session.id
        self.source = source.id
        reuse = PageReuse(of: source.values)
        table = session.values
        totals = table.totals
    }

    var accepted: [RoomPatch.Value] { writes + removals }
    /// Zero if no write keeps a revision.
    var lowestRevision: Position {
        writes.lazy.map(\.version).filter { $0 != .zero }.min() ?? .zero
    }

    /// Takes a change; a removal frees its space at once, so that writes to any key can use it.
    mutating func propose(_ change: RoomPatch.Value, limits: StateLimits, space: inout Int) {
        guard change.content == nil else { return proposed.append(change) }
        let fits: Bool = accept(change, limits: limits, space: &space)
        assert(fits, "a removal always fits")
    }

    /// Returns the next proposed write and whether it fits, or `nil` after the last one.
    mutating func fitNext(
        limits: StateLimits,
        space: inout Int
    ) -> (write: RoomPatch.Value, fits: Bool)? {
        guard fittedCount < proposed.count else { return nil }
        let write: RoomPatch.Value = proposed[fittedCount]
        fittedCount += 1
        return (write, accept(write, limits: limits, space: &space))
    }

    /// Applies further changes, and returns whether the table is finished; the pages in `known` need no transfer.
    mutating func build(
        keeping known: Set<Digest>,
        budget: inout MergeBudget,
        _ paging: Paging
    ) -> Bool {
        let count: Int = writes.count + removals.count
        var updates: [ValueTable.Update] = []
        while builtCount < count, !budget.isSpent {
            let change: RoomPatch.Value =
                builtCount < writes.count ? writes[builtCount] : removals[builtCount - writes.count]
            updates.append(change.update(at: .zero))
            budget.spend(bytes: change.content?.byteCount ?? 0)
            builtCount += 1
        }
        table.apply(updates, paging)
        return builtCount == count
            && reuse.advance(in: &table, keeping: known, budget: &budget, paging)
    }

    private mutating func accept(
        _ change: RoomPatch.Value,
        limits: StateLimits,
        space: inout Int
    ) -> Bool {
        let added: ValueTotals = ValueTotals(change.key, change.update(at: .zero).value)
        let next: ValueTotals = totals - table.totals(of: change.key) + added
        guard change.content?.byteCount ?? 0 <= Limits.valueBytes,
            let growth = try? limits.growth(from: totals, to: next, space: space)
        else { return false }
        totals = next
        space -= growth
        byteCount += ValueTable.cost(change.key, change.content ?? .bytes([]))
        if change.content == nil { removals.append(change) } else { writes.append(change) }
        return true
    }
}

/// The work that is left for one step of a merge, in keys.
struct MergeBudget {
    private var keys: Int

    init(keys: Int) { self.keys = keys }

    var isSpent: Bool { keys <= 0 }

    /// Counts one key; a large value counts as several.
    mutating func spend(bytes: Int) { keys -= 1 + bytes / 1024 }
}
