import MeshConsensus
import MeshWire

/// Takes the values of all sessions through a merge, a bounded number of keys in each step.
///
/// It visits only the pages in which the branches differ. First it unites their earlier conflicts. Then it
/// compares the values, fits the writes into the limits, and builds the tables that are too large for the patch.
struct TableMerge: Sendable {
    private enum Purpose: Sendable {
        /// Compares the keys that the loser may have changed, or else looks for repeated writes that it has deleted.
        case merge(SessionPair, table: Int, onlyRepeats: Bool)
        /// Lists the values that are lost with their session.
        case list(SessionID, isLosers: Bool)
    }

    private(set) var rules: ValueMerge
    /// The digests of the pages that every replica of the winner has.
    let known: Set<Digest>
    private let hasBase: Bool
    private let limits: StateLimits = .standard
    private let paging: Paging
    private let lists: (base: ConflictList?, ours: ConflictList, theirs: ConflictList)
    private var earlierConflicts: ConflictDifference
    private var walks: [(keys: ValueDifference, purpose: Purpose)] = []
    private var tables: [TableChanges] = []
    /// The tables from which the values of a session's conflicts come, by their place in its group.
    private var conflictSources: [(group: Conflict.ID, table: Int, reuse: PageReuse)] = []
    private var brought: [SessionID] = []
    /// The sessions whose whole tables travel as pages; `nil` until that is decided.
    private var paged: [SessionID]?
    /// The bytes that the room has left.
    var space: Int = 0

    init(_ branch: LosingBranch, ours: RoomState, theirs: RoomState) {
        paging = ours.paging
        rules = ValueMerge(branch, conflicts: ConflictChanges(of: ours.conflicts, ours.paging))
        known = Set(ours.pagesForMerge.map(\.digest))
        hasBase = branch.base is RoomState
        lists = ((branch.base as? RoomState)?.conflicts, ours.conflicts, theirs.conflicts)
        earlierConflicts = ConflictDifference(from: lists.base ?? lists.ours, to: lists.theirs)
        for group in theirs.conflicts.groups {
            reusePages(of: group.tables, for: Conflict.ID(group.session, group.subject, ""))
        }
    }

    // MARK: Tasks

    mutating func merge(_ session: RoomSession, into mine: RoomSession, from before: RoomSession?) {
        guard rules.finals.hasUnmergedWrites(session) else { return }
        let pair: SessionPair = SessionPair(
            ours: mine,
            theirs: session,
            base: before?.values ?? ValueTable()
        )
        let changed = ValueDifference(from: hasBase ? pair.base : mine.values, to: session.values)
        walks.append((changed, .merge(pair, table: tables.count, onlyRepeats: false)))
        if hasBase, rules.hasRepeatedWrites {
            let written = ValueDifference(from: pair.base, to: mine.values)
            walks.append((written, .merge(pair, table: tables.count, onlyRepeats: true)))
        }
        tables.append(TableChanges(of: mine, from: session))
        reusePages(
            of: [pair.base, mine.values, session.values],
            for: Conflict.ID(mine.id, .value, "")
        )
    }

    /// Lists a conflict that is not about a value.
    mutating func list(_ conflict: Conflict) { rules.conflicts.add(conflict) }

    private mutating func reusePages(of sources: [ValueTable], for group: Conflict.ID) {
        conflictSources += sources.enumerated().map { (group, $0, PageReuse(of: $1)) }
    }

    /// Takes over a session of the loser's, without its ephemeral values and its final ones.
    mutating func bring(_ session: RoomSession) {
        var changes: TableChanges = TableChanges(of: session, from: session)
        var freed: Int = 0
        let final: [ValueTable.Entry] =
            session.writes.hasFinalWrites ? session.values.entries.filter(\.value.isFinal) : []
        for entry in session.values.ephemeralEntries + final {
            // A rival primary's value is written again, so that later merges take it along.
            let isKept: Bool = entry.value.isFinal && !rules.finals.areSettled
            changes.propose(
                .init(
                    key: entry.key,
                    content: isKept ? entry.value.content : nil,
                    author: isKept ? entry.value.author : .zero,
                    version: isKept ? entry.value.version : .zero,
                    ordinal: isKept ? entry.value.ordinal : 0
                ),
                limits: limits,
                space: &freed
            )
        }
        tables.append(changes)
        brought.append(session.id)
    }

    /// Lists the values written since the fork to a session that ends.
    mutating func list(_ session: RoomSession, since before: RoomSession?, isLosers: Bool) {
        let changed = ValueDifference(from: before?.values ?? ValueTable(), to: session.values)
        walks.append((changed, .list(session.id, isLosers: isLosers)))
        if session.log != before?.log {
            for remains in MachineRemains.all(of: session.log, in: session.id) { list(remains) }
        }
    }

    // MARK: Steps

    /// Returns whether all tasks are done.
    mutating func advance() -> Bool {
        var budget: MergeBudget = MergeBudget(keys: paging.mergeStepKeys)
        let isDecided: Bool = reconcile(&budget) && compare(&budget) && fit(&budget)
        rules.conflicts.flush(paging)
        guard isDecided else { return false }
        let paged: [SessionID] = paged ?? choosePaged()
        self.paged = paged
        for index in tables.indices where (paged + brought).contains(tables[index].session) {
            guard tables[index].build(keeping: known, budget: &budget, paging) else { return false }
        }
        while rules.conflicts.inline == nil, let (group, table, _) = conflictSources.last {
            if let index = rules.conflicts.list.groupIndex(of: group),
                table < rules.conflicts.list.groups[index].tables.count
            {
                let isDone: Bool = conflictSources[conflictSources.count - 1].reuse.advance(
                    in: &rules.conflicts.list.groups[index].tables[table],
                    keeping: known,
                    budget: &budget,
                    paging
                )
                guard isDone else { return false }
            }
            conflictSources.removeLast()
        }
        return true
    }

    /// Puts the results into a patch that already names their sessions.
    func finish(_ patch: inout RoomPatch) {
        for changes in tables.sorted(by: { $0.session < $1.session }) {
            let isInline: Bool = paged?.contains(changes.session) != true
            if !isInline {
                patch.tables.append(PagedTable(session: changes.session, values: changes.table))
            }
            if let index = patch.started.firstIndex(where: { $0.id == changes.session }) {
                patch.started[index].values = isInline ? changes.table : ValueTable()
            } else if let index = patch.sessions.firstIndex(where: { $0.id == changes.session }) {
                patch.sessions[index].values = isInline ? changes.accepted : []
                patch.sessions[index].lowestRevision = changes.lowestRevision
            }
        }
        patch.settled = rules.conflicts.inline?.settled ?? []
        patch.conflicts = rules.conflicts.inline?.added ?? []
        if rules.conflicts.inline == nil { patch.conflictList = rules.conflicts.list }
        if lists.theirs.unlisted > lists.ours.unlisted { patch.unlisted = lists.theirs.unlisted }
    }

    private mutating func reconcile(_ budget: inout MergeBudget) -> Bool {
        while !budget.isSpent {
            guard let id = earlierConflicts.next() else { return true }
            rules.conflicts.reconcile(id, base: lists.base, ours: lists.ours, theirs: lists.theirs)
            budget.spend(bytes: 0)
        }
        return false
    }

    private mutating func compare(_ budget: inout MergeBudget) -> Bool {
        while !walks.isEmpty, !budget.isSpent {
            guard let change = walks[0].keys.next() else {
                walks.removeFirst()
                continue
            }
            budget.spend(bytes: change.byteCount)
            guard change.old?.lasting != change.new?.lasting else { continue }
            switch walks[0].purpose {
            case .merge(let pair, let table, let onlyRepeats):
                guard !onlyRepeats || rules.isDeletedRepeat(change, in: pair),
                    let result = rules.merge(change.key, in: pair)
                else { continue }
                tables[table].propose(result, limits: limits, space: &space)
            case .list(let session, let isLosers):
                rules.lose(change, with: session, isLosers: isLosers)
            }
        }
        return walks.isEmpty
    }

    private mutating func fit(_ budget: inout MergeBudget) -> Bool {
        for index in tables.indices {
            while let (write, fits) = tables[index].fitNext(limits: limits, space: &space) {
                if !fits { rules.refuse(write, of: tables[index]) }
                budget.spend(bytes: 0)
                if budget.isSpent { return false }
            }
        }
        return true
    }

    private func choosePaged() -> [SessionID] {
        var inlineBytes: Int = paging.patchBytes
        return tables.filter { changes in
            let size: Int =
                brought.contains(changes.session) ? changes.table.byteCount : changes.byteCount
            guard size <= inlineBytes else { return true }
            inlineBytes -= size
            return false
        }.map(\.session)
    }
}
