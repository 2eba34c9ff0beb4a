import MeshWire

/// How many commands of each writer a log has taken.
///
/// Writers number their commands without gaps, so this version vector recognizes a retry. It also tells a merge
/// which commands the winner lacks, without the state at the fork.
package struct WriterTable: Hashable, Sendable {
    struct Entry: Hashable, Sendable {
        let writer: UInt64
        let count: UInt64
        let updatedAt: Position
    }

    /// The least recently used first.
    private(set) var entries: [Entry] = []

    package subscript(writer: UInt64) -> UInt64 { entries.last { $0.writer == writer }?.count ?? 0 }

    package func mayHaveEvicted(_ writer: UInt64) -> Bool {
        entries.count >= MachineLimits.writers && self[writer] == 0
    }

    mutating func advance(_ writer: UInt64, to count: UInt64, at position: Position) {
        assert(count > self[writer])
        entries.removeAll { $0.writer == writer }
        entries.append(Entry(writer: writer, count: count, updatedAt: position))
    }

    mutating func evictExcess() {
        entries.removeFirst(max(0, entries.count - MachineLimits.writers))
    }
}

extension WriterTable {
    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        for _ in 0..<(try reader.readCount(limit: MachineLimits.writers)) {
            entries.append(
                Entry(
                    writer: try reader.read(),
                    count: try reader.read(),
                    updatedAt: try reader.readPosition()
                )
            )
        }
    }

    func encode(into output: inout ByteWriter) {
        output.writeCount(entries.count)
        for entry in entries {
            output.write(entry.writer)
            output.write(entry.count)
            output.write(entry.updatedAt)
        }
    }
}
