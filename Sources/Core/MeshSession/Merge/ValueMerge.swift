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

/// Merges the values of a losing branch key by key, and remembers what became of each.
struct ValueMerge {
    /// Whether the state at the fork is known.
    private let hasBase: Bool
    private let revisions: RevisionComparison
    /// The winner's whole state, into which the changes must fit.
    private let target: RoomState
    /// Keys that the loser deleted; the states do not show this if the base is unknown.
    private var deleted: Set<ValueSlot> = []
    /// Counters that the loser added to; an equal sum does not mean that the winner did the same.
    private var incremented: Set<ValueSlot> = []
    private let repeated: RepeatedChanges
    private var fates: [ValueSlot: MergeOutcome] = [:]
    /// The conflicts of the session that is being merged.
    private var found: [Conflict] = []

    init(_ branch: LosingBranch, into target: RoomState) {
        (hasBase, self.target) = (branch.base is RoomState, target)
        revisions = RevisionComparison(history: branch.history)
        repeated = RepeatedChanges(branch.repeated)
        for command in branch.commands.map(\.command) {
            switch try? RoomCommand(type: command.type, payload: command.payload) {
            case .delete(let key, _): deleted.insert(ValueSlot(command.session, key))
            case .edit(let edits):
                for edit in edits where edit.value == nil {
                    deleted.insert(ValueSlot(command.session, edit.key))
                }
            case .add(let key, _): incremented.insert(ValueSlot(command.session, key))
            default: break
            }
        }
    }

    /// Returns what became of a value, or `nil` if the loser did not change it.
    func fate(of slot: ValueSlot) -> MergeOutcome? { fates[slot] }

    /// Records that a value is lost together with its session.
    mutating func drop(_ key: String, of session: SessionID) {
        fates[ValueSlot(session, key)] = .conflict
    }

    /// Returns the changes to the winner's session, and lists what they leave out.
    mutating func merge(
        _ session: RoomSession,
        into mine: RoomSession,
        from before: RoomSession?,
        conflicts: inout [Conflict]
    ) -> [RoomPatch.Value] {
        var changes: [RoomPatch.Value] = []
        var keys: [String] = session.values.entries.map(\.key)
        var former: [String] = ((hasBase ? before : mine)?.values.entries ?? []).map(\.key)
        if hasBase {
            former += mine.values.entries.filter {
                repeated.onWinner($0.value) != nil && before?.values[$0.key] == nil
            }.map(\.key)
        }
        keys += former.filter { session.values[$0] == nil }
        for key in keys {
            let theirs: StoredValue? = session.values[key]
            let ours: StoredValue? = mine.values[key]
            let slot: ValueSlot = ValueSlot(session.id, key)
            if session.startedAt == mine.startedAt, theirs == nil || theirs != before?.values[key],
                mergeRepeated(key, of: session.id, ours: ours, theirs: theirs, &changes)
            {
                continue
            }
            guard hasBase else {
                mergeWithoutBase(key, of: session, into: mine, &changes)
                continue
            }
            let old: StoredValue? = before?.values[key]
            guard theirs != old else { continue }
            let isSum: Bool =
                if case .counter? = theirs?.content { incremented.contains(slot) } else { false }
            // A key that the winner has created and deleted again leaves no trace in its state.
            if ours == old, ours != nil || !repeated.mayHaveWritten(slot) {
                changes.append(.init(key: key, theirs))
                fates[slot] = .applied
            } else if ours?.content == theirs?.content, !isSum {
                fates[slot] = .joined
            } else if let joined = Self.join(
                old?.content,
                ours?.content,
                repeated.ownPart(of: theirs, in: slot)
            ) {
                if joined != ours?.content {
                    changes.append(
                        .init(key: key, content: joined, author: theirs?.author ?? .zero)
                    )
                }
                fates[slot] = .joined
            } else if ours == nil {
                // The loser updated what the winner deleted: the update stays, and the deletion is listed.
                changes.append(.init(key: key, theirs))
                fates[slot] = .applied
                list(mine.id, key, old, kept: theirs, lost: nil)
            } else {
                fates[slot] = .conflict
                list(mine.id, key, old, kept: ours, lost: theirs)
            }
        }
        bound(&changes, of: mine, session.id)
        conflicts += exchange(&found, with: [])
        return changes
    }

    /// Merges a value that one branch has from a write that both have run, and returns whether it is one.
    ///
    /// Whatever the other branch has now came after its own run of that write.
    private mutating func mergeRepeated(
        _ key: String,
        of session: SessionID,
        ours: StoredValue?,
        theirs: StoredValue?,
        _ changes: inout [RoomPatch.Value]
    ) -> Bool {
        let slot: ValueSlot = ValueSlot(session, key)
        if let theirs, repeated.isOnLoser(theirs) {
            fates[slot] = .superseded
            return true
        }
        switch ours.flatMap(repeated.onWinner) {
        case .certain? where ours?.content != theirs?.content:
            changes.append(.init(key: key, theirs))
            fates[slot] = .applied
        case .possible? where theirs == nil:
            fates[slot] = .conflict
            list(session, key, nil, kept: ours, lost: nil)
        default: return false
        }
        return true
    }

    /// Merges one value when neither branch has kept the state at the fork.
    private mutating func mergeWithoutBase(
        _ key: String,
        of session: RoomSession,
        into mine: RoomSession,
        _ changes: inout [RoomPatch.Value]
    ) {
        let slot: ValueSlot = ValueSlot(session.id, key)
        let (ours, theirs): (StoredValue?, StoredValue?) = (mine.values[key], session.values[key])
        // A session that is folded into another one never had that one's values.
        guard theirs != nil || session.id == mine.id else { return }
        // Equal sums can come from different additions.
        guard ours?.content != theirs?.content || ours != theirs && incremented.contains(slot)
        else {
            fates[slot] = .joined
            return
        }
        var verdict: RevisionComparison.Verdict = revisions.compare(
            key,
            winner: mine,
            loser: session
        )
        if theirs == nil, verdict == .keepWinners, deleted.contains(slot) { verdict = .conflict }
        if ours == nil, verdict == .takeLosers, repeated.mayHaveWritten(slot) {
            verdict = .undecided
        }
        switch verdict {
        case .keepWinners: break
        case .takeLosers:
            changes.append(.init(key: key, theirs))
            fates[slot] = .applied
        case .undecided where ours == nil:
            changes.append(.init(key: key, theirs))
            fates[slot] = .applied
            list(mine.id, key, nil, kept: theirs, lost: nil)
        case .undecided, .conflict:
            fates[slot] = .conflict
            list(mine.id, key, nil, kept: ours, lost: theirs)
        }
    }

    private mutating func list(
        _ session: SessionID,
        _ key: String,
        _ base: StoredValue?,
        kept: StoredValue?,
        lost: StoredValue?
    ) { found.append(Conflict(value: key, in: session, base: base, kept: kept, lost: lost)) }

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

    /// Turns the changes that do not fit into the winner's table into conflicts.
    private mutating func bound(
        _ changes: inout [RoomPatch.Value],
        of mine: RoomSession,
        _ session: SessionID
    ) {
        var table: ValueTable = target.session(mine.id)?.values ?? mine.values
        var room: Int = SessionLimits.stateBytes - target.byteCount
        var kept: [RoomPatch.Value] = []
        for value in changes {
            var next: ValueTable = table
            if let content = value.content {
                next.set(
                    value.key,
                    to: StoredValue(content: content, version: .zero, author: value.author)
                )
            } else {
                next.remove(value.key)
            }
            let growth: Int = next.byteCount - table.byteCount
            let fits: Bool =
                value.content.map { $0.byteCount <= Limits.valueBytes } ?? true
                && next.count <= Limits.valueKeys
                && next.byteCount <= Limits.sessionValueBytes && growth <= room
            if fits || growth <= 0 {
                table = next
                room -= growth
                kept.append(value)
            } else {
                fates[ValueSlot(session, value.key)] = .conflict
                found.append(
                    Conflict(
                        session: mine.id,
                        subject: .value,
                        key: value.key,
                        base: nil,
                        kept: .init(mine.values[value.key]),
                        lost: [
                            .init(content: value.content, author: value.author, version: .zero)
                        ]
                    )
                )
            }
        }
        changes = kept
    }
}

extension Conflict {
    init(
        value key: String,
        in session: SessionID,
        base: StoredValue?,
        kept: StoredValue?,
        lost: StoredValue?
    ) {
        self.init(
            session: session,
            subject: .value,
            key: key,
            base: base?.content,
            kept: Side(kept),
            lost: [Side(lost)]
        )
    }
}

extension RoomPatch.Value {
    fileprivate init(key: String, _ value: StoredValue?) {
        self.init(key: key, content: value?.content, author: value?.author ?? .zero)
    }
}
