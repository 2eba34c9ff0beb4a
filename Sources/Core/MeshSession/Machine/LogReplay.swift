import MeshConsensus
import MeshWire

/// What a merge takes over from the losing side's state machine.
enum LogReplay: Hashable, Sendable {
    /// The winner has no command, so it takes the loser's whole log.
    case replace(OrderedLog)
    /// The loser's commands follow the winner's. The table shows how many there should be.
    case append([LogRecord], WriterTable)

    /// Changes the winner's log, which may grow by `space` bytes, and returns its new entries.
    ///
    /// Its backlog grows to at most `backlogLimit`, unless the whole log is replaced.
    func apply(
        to log: inout OrderedLog,
        space: Int,
        backlogLimit: Int? = nil,
        at position: Position
    ) -> [LogRecord] {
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
            let space: Int = min(space, backlogLimit.map { $0 - log.backlogBytes } ?? space)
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
