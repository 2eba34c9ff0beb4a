import MeshWire

/// A session's sequence of entries, which is the same for all participants.
///
/// It keeps a window of the newest entries. The log of a state machine also keeps all that follow its snapshot.
package struct OrderedLog: Hashable, Sendable {
    /// What an entry costs beside its content, in bytes.
    package static let overheadBytes: Int = 96

    /// The kept entries, oldest first, with ascending indices and no gap.
    package private(set) var entries: ChunkedQueue<LogRecord> = ChunkedQueue()
    /// The index of the entry that comes next; the first one has 0.
    package private(set) var nextIndex: UInt64 = 0
    package private(set) var machine: LogMachine?
    /// The cost of the entries after the state machine's snapshot.
    package private(set) var backlogBytes: Int = 0
    private var entryBytes: Int = 0

    init() {}

    /// What the log takes of the room's state.
    package var byteCount: Int { entryBytes + (machine?.snapshot.bytes.count ?? 0) }

    package var isUnused: Bool { nextIndex == 0 && machine == nil }

    package static func cost(_ payload: [UInt8]) -> Int { payload.count + overheadBytes }

    /// The kept entry at an index.
    package func entry(at index: UInt64) -> LogRecord? {
        index >= firstIndex && index < nextIndex ? entries[Int(index - firstIndex)] : nil
    }

    mutating func append(_ record: LogRecord, keeping limit: Int = SessionLimits.logEntries) {
        store(record)
        trim(keeping: limit)
    }

    private mutating func store(_ record: LogRecord) {
        assert((record.stamp == nil) == (machine == nil))
        nextIndex = record.index + 1
        entries.append(record)
        entryBytes += Self.cost(record.payload)
        if let machine, record.index >= machine.snapshot.mark.count {
            backlogBytes += Self.cost(record.payload)
        }
    }

    private mutating func trim(keeping limit: Int) {
        // The snapshot's last entry stays too, to show that the log continues it.
        let covered: UInt64 = machine?.snapshot.mark.count ?? .max
        while entries.count > limit || entryBytes > SessionLimits.logBytes, firstIndex + 1 < covered
        {
            entryBytes -= Self.cost(entries.removeFirst().payload)
        }
    }

    // MARK: State machines

    /// Replaces the snapshot that was saved at `previous`; with zero, it gives an unused log its state machine.
    mutating func save(
        _ snapshot: MachineSnapshot,
        replacing previous: Position,
        keeping limit: Int,
        at position: Position
    ) throws(CommandRefusal) {
        guard machine != nil || isUnused else { throw .wrongKind }
        guard previous == machine?.savedAt ?? .zero,
            snapshot.mark.count >= machine?.snapshot.mark.count ?? 0,
            let backlog = entries(after: snapshot.mark)
        else { throw .stale }
        machine?.save(snapshot, at: position)
        machine = machine ?? LogMachine(snapshot, at: position)
        backlogBytes = backlog.reduce(0) { $0 + Self.cost($1.payload) }
        trim(keeping: limit)
    }

    /// Appends a writer's next commands and returns their entries, or none if the batch is a retry.
    mutating func append(
        _ batch: CommandBatch,
        by author: ParticipantID,
        at position: Position
    ) throws(CommandRefusal) -> [LogRecord] {
        guard let count = machine?.writers[batch.writer] else { throw .wrongKind }
        guard batch.last > count else { return [] }
        guard batch.previous == count else { throw .stale }
        guard backlogBytes < MachineLimits.backlogBytes else {
            throw .full(.log, limit: MachineLimits.backlogBytes)
        }
        machine?.writers.advance(batch.writer, to: batch.last, at: position)
        machine?.writers.evictExcess()
        let stamp = CommandStamp(writer: batch.writer, kind: .original, version: batch.version)
        return zip(count + 1...batch.last, batch.payloads).map {
            append(LogDraft(number: $0, payload: $1), stamp, by: author, at: position)
        }
    }

    /// Appends the commands of a side that lost a merge, and counts those that are missing or do not fit in `space`.
    mutating func replay(
        _ records: [LogRecord],
        of losers: WriterTable,
        space: Int,
        at position: Position
    ) -> [LogRecord] {
        guard var writers = machine?.writers else { return [] }
        let backlogLimit: Int = backlogBytes + space
        var appended: [LogRecord] = []
        var lost: UInt128 = 0
        for record in records {
            guard let writer = record.stamp?.writer,
                backlogBytes + Self.cost(record.payload) <= backlogLimit
            else { break }
            let isNew: Bool = record.draft.number > writers[writer]
            if isNew {
                lost += UInt128(record.draft.number - writers[writer] - 1)
                writers.advance(writer, to: record.draft.number, at: position)
            }
            let stamp = CommandStamp(
                writer: writer,
                kind: isNew ? .replayed : .duplicate,
                version: record.stamp?.version ?? 0
            )
            appended.append(append(record.draft, stamp, by: record.author, at: position))
        }
        for entry in losers.entries where entry.count > writers[entry.writer] {
            lost += UInt128(entry.count - writers[entry.writer])
            writers.advance(entry.writer, to: entry.count, at: position)
        }
        // Any earlier, a duplicate of an evicted writer would look new.
        writers.evictExcess()
        machine?.writers = writers
        if lost > 0 { machine?.noteLoss(of: UInt32(clamping: lost), at: position) }
        return appended
    }

    private mutating func append(
        _ draft: LogDraft,
        _ stamp: CommandStamp,
        by author: ParticipantID,
        at position: Position
    ) -> LogRecord {
        let record = LogRecord(
            index: nextIndex,
            position: position,
            author: author,
            draft: draft,
            stamp: stamp
        )
        append(record)
        return record
    }

    // MARK: Encoding

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader, hasMachine: Bool) throws(WireError) {
        let start: Int = reader.offset
        if hasMachine { machine = try LogMachine(reading: &reader) }
        let end: UInt64 = try reader.read()
        let count: Int = try reader.readCount(
            limit: hasMachine ? MachineLimits.logEntries : SessionLimits.logEntries
        )
        guard count <= end else { throw .invalid(at: start) }
        nextIndex = end - UInt64(count)
        for _ in 0..<count {
            let record: LogRecord = try reader.readRecord(isStamped: hasMachine)
            guard record.index == nextIndex else { throw .invalid(at: start) }
            store(record)
        }
        guard entryBytes <= (hasMachine ? MachineLimits.logBytes : SessionLimits.logBytes) else {
            throw .invalid(at: start)
        }
        guard let machine else { return }
        // No log reaches the upper half of the indices, so appending cannot overflow.
        guard end <= Int64.max, entries(after: machine.snapshot.mark) != nil else {
            throw .invalid(at: start)
        }
    }

    func encode(into writer: inout ByteWriter) {
        machine?.encode(into: &writer)
        writer.write(nextIndex)
        writer.writeCount(entries.count)
        for record in entries { writer.write(record) }
    }
}
