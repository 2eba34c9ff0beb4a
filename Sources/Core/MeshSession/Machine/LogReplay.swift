import MeshConsensus
import MeshWire

/// What a merge takes over from the losing side's state machine.
enum LogReplay: Hashable, Sendable {
    /// The winner has no command, so it takes the loser's whole log.
    case replace(OrderedLog)
    /// The loser's commands follow the winner's. The table shows how many there should be.
    case append([LogRecord], WriterTable)

    init?(of loser: OrderedLog, into winner: OrderedLog, history: SharedHistory) {
        guard let theirs = loser.machine else { return nil }
        func isKnown(_ position: Position) -> Bool? { history.contains(position, on: .winner) }
        let isSameMachine: Bool =
            winner.machine?.snapshot.name.utf8.elementsEqual(theirs.snapshot.name.utf8) ?? true
        // If the winner once had this log, it has ended the session and begun another.
        let isNew: Bool = isKnown(max(loser.head.position, theirs.savedAt)) != true
        if winner.nextIndex == 0, isSameMachine, isNew, winner.isUnused || loser.nextIndex > 0 {
            self = .replace(loser)
            return
        }
        guard let ours = winner.machine?.writers else { return nil }
        let records: [LogRecord] = loser.entries.filter { record in
            guard isSameMachine, let writer = record.stamp?.writer else { return false }
            if ours.mayHaveEvicted(writer) { return isKnown(record.position) == false }
            let count: UInt64 = ours[writer]
            if record.draft.number > count { return count > 0 || isKnown(record.position) != true }
            // The batch that was in flight at the split may have run on both sides.
            return count - record.draft.number < MachineLimits.batchCount
                && isKnown(record.position) != true && winner.entry(at: record.index) != record
        }
        let writers: [WriterTable.Entry] = theirs.writers.entries.filter {
            ours.mayHaveEvicted($0.writer)
                ? isKnown($0.updatedAt) != true : $0.count > ours[$0.writer]
        }
        guard !records.isEmpty || !writers.isEmpty else { return nil }
        self = .append(records, WriterTable(entries: writers))
    }

    /// Changes the winner's log, which may grow by `space` bytes, and returns its new entries.
    func apply(to log: inout OrderedLog, space: Int, at position: Position) -> [LogRecord] {
        switch self {
        case .replace(let loser)
        where log.nextIndex == 0 && loser.byteCount - log.byteCount <= space:
            log = loser
            return Array(loser.entries)
        case .replace(let loser):
            return log.replay(
                [],
                of: loser.machine?.writers ?? WriterTable(),
                space: 0,
                at: position
            )
        case .append(let records, let writers):
            return log.replay(records, of: writers, space: space, at: position)
        }
    }

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        if try reader.readFlag() {
            self = .replace(try OrderedLog(reading: &reader, hasMachine: true))
            return
        }
        var records: [LogRecord] = []
        for _ in 0..<(try reader.readCount(limit: MachineLimits.logEntries)) {
            records.append(try reader.readRecord(isStamped: true))
        }
        self = .append(records, try WriterTable(reading: &reader))
    }

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .replace(let log):
            writer.write(flag: true)
            log.encode(into: &writer)
        case .append(let records, let writers):
            writer.write(flag: false)
            writer.writeCount(records.count)
            for record in records { writer.write(record) }
            writers.encode(into: &writer)
        }
    }
}
