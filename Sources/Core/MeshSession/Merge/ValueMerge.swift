import MeshConsensus
import MeshWire

/// A key in a session, compared by its bytes.
struct ValueSlot: Hashable {
    private let session: SessionID
    private let key: [UInt8]

    init(_ session: SessionID, _ key: String) {
        (self.session, self.key) = (session, Array(key.utf8))
    }
}

/// A session of the loser's, and the winner's into which it is merged.
struct SessionPair: Sendable {
    let ours: RoomSession
    let theirs: RoomSession
    /// The values at the fork; empty if they are unknown, or the session did not exist.
    let base: ValueTable
}

/// Decides key by key what a merge does with the loser's values, and remembers what became of each.
///
/// Ephemeral values count as absent.
struct ValueMerge: Sendable {
    var conflicts: ConflictChanges
    /// Whether the state at the fork is known.
    private let hasBase: Bool
    private let revisions: RevisionComparison
    /// Keys that the loser deleted; the states do not show this if the base is unknown.
    private var deleted: Set<ValueSlot> = []
    /// Counters that the loser added to; an equal sum does not mean that the winner did the same.
    private var incremented: Set<ValueSlot> = []
    private let repeated: RepeatedChanges
    let finals: FinalWrites
    /// The keys that the loser's commands name; nobody asks for the fates of others.
    private var named: Set<ValueSlot> = []
    private var fates: [ValueSlot: MergeOutcome] = [:]
    /// The loser's sessions in which a value has lost.
    private var conflicting: Set<SessionID> = []

    init(_ branch: LosingBranch, conflicts: ConflictChanges) {
        self.conflicts = conflicts
        hasBase = branch.base is RoomState
        revisions = RevisionComparison(history: branch.history)
        repeated = RepeatedChanges(branch.repeated)
        finals = FinalWrites(branch)
        for command in branch.commands.map(\.command) {
            let change: RoomCommand? = try? RoomCommand(
                type: command.type,
                payload: command.payload
            )
            if let key = change?.valueKey { named.insert(ValueSlot(command.session, key)) }
            switch change {
            case .delete(let key, _): deleted.insert(ValueSlot(command.session, key))
            case .edit(let edits):
                for edit in edits {
                    named.insert(ValueSlot(command.session, edit.key))
                    if edit.value == nil { deleted.insert(ValueSlot(command.session, edit.key)) }
                }
            case .add(let key, _): incremented.insert(ValueSlot(command.session, key))
            default: break
            }
        }
    }

    var hasRepeatedWrites: Bool { repeated.hasRunsOnWinner }

    /// Returns what became of a value that a command names, or `nil` if the loser did not change it.
    func fate(of slot: ValueSlot) -> MergeOutcome? { fates[slot] }

    func hasConflicts(in session: SessionID) -> Bool { conflicting.contains(session) }

    /// Returns whether the winner has created a key by a repeated write, and the loser lacks it.
    func isDeletedRepeat(_ change: ValueDifference.Change, in pair: SessionPair) -> Bool {
        change.old?.lasting == nil && change.new.flatMap(repeated.onWinner) != nil
            && pair.theirs.values[change.key]?.lasting == nil
    }

    /// Lists a value that is lost together with its session.
    mutating func lose(_ change: ValueDifference.Change, with session: SessionID, isLosers: Bool) {
        guard let value = change.new?.lasting,
            !isLosers || !finals.isFinal(value, in: ValueSlot(session, change.key))
        else { return }
        list(session, change.key, change.old?.lasting, kept: nil, lost: value)
        if isLosers { record(.conflict, of: change.key, in: session) }
    }

    /// Lists a write that does not fit into the winner's limits.
    mutating func refuse(_ write: RoomPatch.Value, of changes: TableChanges) {
        let kept: StoredValue? = changes.table[write.key]?.lasting
        list(changes.session, write.key, nil, kept: kept, lost: write.update(at: .zero).value)
        record(.conflict, of: write.key, in: changes.source)
    }

    /// Returns the change to the winner's session, and lists what it leaves out.
    mutating func merge(_ key: String, in pair: SessionPair) -> RoomPatch.Value? {
        let theirs: StoredValue? = pair.theirs.values[key]?.lasting
        let slot: ValueSlot = ValueSlot(pair.theirs.id, key)
        guard !finals.isFinal(theirs, in: slot) else { return nil }
        let ours: StoredValue? = pair.ours.values[key]?.lasting
        let old: StoredValue? = pair.base[key]?.lasting
        let isSameSession: Bool = pair.theirs.startedAt == pair.ours.startedAt
        let plain: Decision =
            if ours == nil || theirs == nil,
                repeated.hasDeleted(slot)
                    || hasBase && repeated.isRewritten(slot, old: old, ours: ours, theirs: theirs)
            {
                theirs == nil ? .keep(.superseded) : .take(undoesDeletion: false)
            } else if hasBase {
                decide(slot, old: old, ours: ours, theirs: theirs)
            } else {
                decideWithoutBase(key, in: pair, ours: ours, theirs: theirs)
            }
        let mayBeRepeat: Bool =
            isSameSession && (theirs == nil || !StoredValue.isSameWrite(theirs, old))
        switch (mayBeRepeat ? decideRepeated(ours: ours, theirs: theirs, plain: plain) : nil)
            ?? plain
        {
        case .keep(let fate):
            if let fate { record(fate, of: key, in: pair.theirs.id) }
            return nil
        case .take(let undoesDeletion):
            if undoesDeletion { list(pair.ours.id, key, old, kept: theirs, lost: nil) }
            record(.applied, of: key, in: pair.theirs.id)
            return RoomPatch.Value(
                key: key,
                content: theirs?.content,
                author: theirs?.author ?? .zero,
                version: theirs?.version ?? .zero,
                ordinal: theirs?.ordinal ?? 0
            )
        case .join(let content):
            record(.joined, of: key, in: pair.theirs.id)
            return content == ours?.content
                ? nil : RoomPatch.Value(key: key, content: content, author: theirs?.author ?? .zero)
        case .conflict:
            list(pair.ours.id, key, old, kept: ours, lost: theirs)
            record(.conflict, of: key, in: pair.theirs.id)
            return nil
        }
    }

    private enum Decision {
        /// The winner's value stays, and nothing is lost.
        case keep(MergeOutcome?)
        /// The loser's value or deletion replaces it; a deletion of the winner's that this undoes is listed.
        case take(undoesDeletion: Bool)
        case join(ValueContent)
        /// The winner's value stays, and the loser's is listed.
        case conflict
    }

    private func decide(
        _ slot: ValueSlot,
        old: StoredValue?,
        ours: StoredValue?,
        theirs: StoredValue?
    ) -> Decision {
        guard !StoredValue.isSameWrite(theirs, old) else { return .keep(nil) }
        // A key that the winner has created and deleted again leaves no trace in its state.
        if StoredValue.isSameWrite(ours, old), ours != nil || !repeated.mayHaveWritten(slot) {
            return .take(undoesDeletion: false)
        }
        let isSum: Bool =
            if case .counter? = theirs?.content { incremented.contains(slot) } else { false }
        if ours?.content == theirs?.content, !isSum { return .keep(.joined) }
        if !repeated.hasUnknownSums,
            let joined = Self.join(
                old?.content,
                ours?.content,
                repeated.ownPart(of: theirs, in: slot)
            )
        {
            return .join(joined)
        }
        return ours == nil ? .take(undoesDeletion: true) : .conflict
    }

    /// Decides on a value that one branch has from a write that both have run, or else returns `nil`.
    ///
    /// Whatever the other branch has now came after its own run of that write.
    private func decideRepeated(
        ours: StoredValue?,
        theirs: StoredValue?,
        plain: Decision
    ) -> Decision? {
        let onWinner: RepeatedChanges.Certainty? = ours.flatMap(repeated.onWinner)
        let onLoser: RepeatedChanges.Certainty? = theirs.flatMap(repeated.onLoser)
        // Of two runs, the one on the writer's side stays. Its later writes follow that one, should it miss this merge.
        if onLoser != nil, onWinner == nil || theirs.map(repeated.isWriterOnLoser) == false {
            // A value that the winner has not touched shows that the write never ran there.
            if onLoser == .possible, ours != nil, case .take = plain { return nil }
            return .keep(.superseded)
        }
        guard onWinner != nil else { return nil }
        if onWinner == .possible, theirs != nil, case .keep(nil) = plain { return nil }
        return .take(undoesDeletion: false)
    }

    /// Decides on a value when neither branch has kept the state at the fork.
    private func decideWithoutBase(
        _ key: String,
        in pair: SessionPair,
        ours: StoredValue?,
        theirs: StoredValue?
    ) -> Decision {
        let slot: ValueSlot = ValueSlot(pair.theirs.id, key)
        // A session that is folded into another one never had that one's values.
        guard theirs != nil || pair.theirs.id == pair.ours.id else { return .keep(nil) }
        // Equal sums can come from different additions.
        guard
            ours?.content != theirs?.content
                || !StoredValue.isSameWrite(ours, theirs) && incremented.contains(slot)
        else {
            return .keep(.joined)
        }
        return switch revisions.compare(key, winner: pair.ours, loser: pair.theirs) {
        case .keepWinners: theirs == nil && deleted.contains(slot) ? .conflict : .keep(nil)
        case .takeLosers: .take(undoesDeletion: ours == nil && repeated.mayHaveWritten(slot))
        case .undecided where ours == nil: .take(undoesDeletion: true)
        case .undecided where !finals.hasUnmergedDeletions(pair.theirs): .keep(nil)
        case .undecided, .conflict: .conflict
        }
    }

    private mutating func record(_ fate: MergeOutcome, of key: String, in session: SessionID) {
        if fate == .conflict { conflicting.insert(session) }
        let slot: ValueSlot = ValueSlot(session, key)
        if named.contains(slot) { fates[slot] = fate }
    }

    private mutating func list(
        _ session: SessionID,
        _ key: String,
        _ base: StoredValue?,
        kept: StoredValue?,
        lost: StoredValue?
    ) {
        conflicts.add(Conflict(value: key, in: session, base: base, kept: kept, lost: lost))
    }

    /// Counters and sets that both changed from one state; `nil` if they cannot be joined.
    private static func join(
        _ base: ValueContent?,
        _ ours: ValueContent?,
        _ theirs: ValueContent?
    ) -> ValueContent? {
        switch (base, ours, theirs) {
        case (nil, .counter(let mine)?, .counter(let other)?):
            let (sum, isOverflow): (Int64, Bool) = mine.addingReportingOverflow(other)
            return isOverflow ? nil : .counter(sum)
        case (.counter(let old)?, .counter(let mine)?, .counter(let other)?):
            let (growth, isFar): (Int64, Bool) = other.subtractingReportingOverflow(old)
            let (sum, isOverflow): (Int64, Bool) = mine.addingReportingOverflow(growth)
            return isFar || isOverflow ? nil : .counter(sum)
        case (nil, .set(let mine)?, .set(let other)?):
            return .set(union(mine, other))
        case (.set(let old)?, .set(let mine)?, .set(let other)?):
            let removed: [[UInt8]] = old.filter { !other.contains($0) }
            let kept: [[UInt8]] = mine.filter { !removed.contains($0) }
            return .set(union(kept, other.filter { !old.contains($0) }))
        default: return nil
        }
    }

    private static func union(_ left: [[UInt8]], _ right: [[UInt8]]) -> [[UInt8]] {
        (left + right.filter { !left.contains($0) }).sorted { $0.lexicographicallyPrecedes($1) }
    }
}
