import MeshConsensus
import MeshWire

/// Decides what a merge applies of the losing side's state machine, and keeps the rest as conflicts.
struct MachineMerge {
    /// `nil` if the winner's log stays as it is.
    private(set) var replay: LogReplay?
    private(set) var remains: [Conflict] = []
    /// By how many bytes the winner's log grows, at most.
    private(set) var growth: Int = 0

    /// The winner's log may grow by `space` bytes.
    init(of loser: OrderedLog, into session: RoomSession, history: SharedHistory, space: Int) {
        guard let theirs = loser.machine else { return }
        let winner: OrderedLog = session.log
        let isSameMachine: Bool =
            winner.machine?.snapshot.name.utf8.elementsEqual(theirs.snapshot.name.utf8) ?? true
        // If the winner once had this log, it has ended the session and begun another.
        let isNew: Bool =
            history.contains(max(loser.head.position, theirs.savedAt), on: .winner) != true
        if winner.nextIndex == 0, isSameMachine, isNew, winner.isUnused || loser.nextIndex > 0,
            loser.byteCount - winner.byteCount <= space
        {
            replay = .replace(loser)
            growth = max(0, loser.byteCount - winner.byteCount)
            return
        }
        guard let ours = winner.machine?.writers else {
            if isNew { remains = MachineRemains.all(of: loser, in: session.id) }
            return
        }
        let writers: [WriterTable.Entry] = theirs.writers.entries.filter {
            ours.mayHaveEvicted($0.writer)
                ? history.contains($0.updatedAt, on: .winner) != true : $0.count > ours[$0.writer]
        }
        var records: [LogRecord] = []
        if isSameMachine {
            records = takeCommands(of: loser, into: session, history: history, space: space)
        } else if isNew {
            remains = MachineRemains.all(of: loser, in: session.id)
        }
        guard !records.isEmpty || !writers.isEmpty else { return }
        replay = .append(records, WriterTable(entries: writers))
        // Only a side that was primary too has replaced unmerged commands with a snapshot.
        let hasGap: Bool = writers.contains { entry in
            let oldest: UInt64? = loser.entries.first { $0.stamp?.writer == entry.writer }?.draft
                .number
            return (oldest ?? entry.count + 1) > ours[entry.writer] + 1
        }
        if isSameMachine, hasGap, history.contains(theirs.savedAt, on: .winner) != true {
            remains += MachineRemains.snapshot(of: theirs, in: session.id)
        }
    }

    /// Returns the loser's commands to append, and keeps those that do not fit or may have been applied.
    private mutating func takeCommands(
        of loser: OrderedLog,
        into session: RoomSession,
        history: SharedHistory,
        space: Int
    ) -> [LogRecord] {
        let ours: WriterTable = session.log.machine?.writers ?? WriterTable()
        var records: [LogRecord] = []
        var kept: [LogRecord] = []
        var isFull: Bool = false
        for var record in loser.entries {
            guard let stamp = record.stamp else { continue }
            let isKnown: Bool? = history.contains(record.position, on: .winner)
            let count: UInt64 = ours[stamp.writer]
            let isLacking: Bool = record.draft.number > count
            if ours.mayHaveEvicted(stamp.writer) {
                if isKnown == nil, !history.precedesSharedView(record.position, on: .loser) {
                    kept.append(record)
                }
                guard isKnown == false else { continue }
            } else if isLacking {
                guard count > 0 || isKnown != true else { continue }
            } else {
                // The batch that was in flight at the split may have run on both sides.
                guard count - record.draft.number < MachineLimits.batchCount, isKnown != true,
                    session.log.entry(at: record.index) != record
                else { continue }
            }
            isFull = isFull || growth + OrderedLog.cost(record.payload) > space
            guard !isFull else {
                if isLacking { kept.append(record) }
                continue
            }
            // Huddle 1.x raised the snapshot's version before the first command that needed it.
            if stamp.version == 0 { record.stamp?.version = loser.machine?.snapshot.version ?? 0 }
            growth += OrderedLog.cost(record.payload)
            records.append(record)
        }
        remains = MachineRemains.commands(kept, in: session.id)
        return records
    }
}
