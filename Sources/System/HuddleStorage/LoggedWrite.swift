package import MeshConsensus
import MeshStore
package import MeshWire

/// A write of only the header and entries, which a `RedoLog` can hold.
///
/// ```
/// header blob · kept entries u64 · count · entry blob …
/// ```
package struct LoggedWrite {
    package private(set) var write: StorageWrite

    /// Returns `nil` for a write that needs a transaction.
    ///
    /// That includes a new view. Otherwise, a node that has lost its log could fall back to a time when it was alone.
    package init?(_ write: StorageWrite) {
        guard write.staysInView, !write.replacesAll, write.snapshots == nil, write.pages.isEmpty,
            write.droppedPages.isEmpty,
            write.byteCount + 3 * write.entries.count + 16 <= RedoLog.recordLimit
        else { return nil }
        self.write = write
    }

    package init(decoding record: [UInt8]) throws(WireError) {
        var reader: ByteReader = ByteReader(record.raw)
        let header: [UInt8] = try reader.readBlob(limit: record.count)
        let kept: Int = Int(clamping: try reader.read(UInt64.self))
        write = StorageWrite(header: header, keptEntries: kept)
        for _ in 0..<(try reader.readCount(limit: record.count)) {
            write.entries.append(try reader.readBlob(limit: record.count))
        }
        try reader.finish()
    }

    package var encoded: [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: write.byteCount + 64)
        writer.writeBlob(write.header)
        writer.write(UInt64(write.keptEntries))
        writer.writeCount(write.entries.count)
        for entry in write.entries { writer.writeBlob(entry) }
        return writer.bytes
    }

    /// Returns one write that has the effect of this one and then of `next`.
    package func followed(by next: StorageWrite) -> StorageWrite {
        var entries: LoggedWrite = self
        if !next.hasOnlyPages { entries.append(next) }
        var both: StorageWrite = next
        both.header = entries.write.header
        both.keptEntries = entries.write.keptEntries
        both.entries = entries.write.entries
        return both
    }

    /// Takes over the header and the entries of a later write.
    package mutating func append(_ next: StorageWrite) {
        assert(!next.hasOnlyPages)
        write.header = next.header
        write.keptEntries = min(write.keptEntries, next.keptEntries)
        write.entries.removeLast(max(0, write.keptEntries + write.entries.count - next.keptEntries))
        write.entries += next.entries
    }
}
