import MeshWire

/// Identifies the first entries of a session's log, across all branches of the room.
package struct LogMark: Hashable, Sendable {
    package static let start: LogMark = LogMark(count: 0, position: .zero)

    package let count: UInt64
    /// The entry of the room's log that appended the last of them; only one history leads to it.
    let position: Position
}

extension LogMark {
    package init(after record: LogRecord) {
        self.init(count: record.index + 1, position: record.position)
    }

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        self.init(count: try reader.read(), position: try reader.readPosition())
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(count)
        writer.write(position)
    }
}

extension OrderedLog {
    /// The index of the oldest entry that is kept.
    package var firstIndex: UInt64 { nextIndex - UInt64(entries.count) }

    package var head: LogMark { entries.last.map(LogMark.init(after:)) ?? .start }

    /// Returns the mark of the first `count` entries, or `nil` if the last of them is not kept.
    package func mark(count: UInt64) -> LogMark? {
        count == 0 ? .start : entry(at: count - 1).map(LogMark.init(after:))
    }

    /// Returns the entries after a mark, or `nil` unless this log certainly continues it and keeps them all.
    package func entries(after mark: LogMark) -> Slice<ChunkedQueue<LogRecord>>? {
        guard mark.count >= firstIndex, self.mark(count: mark.count) == mark else { return nil }
        return entries[Int(mark.count - firstIndex)...]
    }
}
