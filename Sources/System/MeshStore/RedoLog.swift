import CLinux
import MeshWire

/// A file beside a database that holds the small writes since the database's last transaction.
///
/// Its blocks are allocated once, so a record costs one write and one sync of data. Each checksum also covers the
/// one before it, and the first covers the *base*, which identifies the database's state. The log therefore ends
/// at a torn record, or at one that is left over from an earlier base.
///
/// ```
/// (length u32 · record · SipHash of the previous checksum, the length and the record u64) …
/// ```
package final class RedoLog {
    package static let suffix: String = "-log"
    package static let capacity: Int = 512 << 10
    /// A larger record gains little from the log, and would be written twice.
    package static let recordLimit: Int = capacity / 8

    private let path: String
    private var file: FileDescriptor?
    private var openInode: UInt64?
    /// Where the next record goes; the log is full until it has a base.
    private var offset: Int = capacity
    private var checksum: UInt64 = 0

    package init(ofDatabase path: String) { self.path = path + Self.suffix }

    /// Whether the file on the disk is still the one that is open.
    package var isInPlace: Bool { openInode == nil || openInode == inode(of: path) }

    /// Returns the records that continue `base`; a missing file has none.
    package func read(after base: [UInt8]) throws(FileError) -> [[UInt8]] {
        let descriptor: Int32 = FileCalls.openForReading(FileCalls.workingDirectory, path)
        guard descriptor != -FileError.Code.noEntry else { return [] }
        let bytes: [UInt8] = try FileDescriptor("open", path, descriptor).read(limit: Self.capacity)
        var reader: ByteReader = ByteReader(bytes.raw)
        var previous: UInt64 = SipHash.hash(base.raw)
        var records: [[UInt8]] = []
        while let length = try? reader.read(UInt32.self),
            let record = try? reader.readBytes(Int(length)),
            let stored = try? reader.read(UInt64.self),
            stored == Self.frame(record, after: previous).checksum
        {
            records.append(record)
            previous = stored
        }
        return records
    }

    /// Empties the log, because the database has synced all of it and is now at `base`.
    package func restart(after base: [UInt8]) {
        offset = 0
        checksum = SipHash.hash(base.raw)
    }

    /// Adds a record and waits until it is on the disk; returns `false` if there is no space for it.
    package func append(_ record: [UInt8]) throws(FileError) -> Bool {
        assert(record.count <= Self.recordLimit)
        let frame: (bytes: [UInt8], checksum: UInt64) = Self.frame(record, after: checksum)
        guard offset + frame.bytes.count <= Self.capacity else { return false }
        do {
            if file == nil { file = try open() }
            try file?.write(frame.bytes.raw, at: Int64(offset))
        } catch let error where error.isOutOfSpace {
            offset = Self.capacity
            return false
        }
        try file?.syncData()
        offset += frame.bytes.count
        checksum = frame.checksum
        return true
    }

    /// Recreates the file, whose earlier records the database has already committed.
    private func open() throws(FileError) -> FileDescriptor {
        let name: (directory: String, name: String) = split(path)
        let directory: Directory = try Directory(name.directory)
        let file: FileDescriptor = try directory.openLock(name.name)
        // The first write to a block that is only reserved would also have to sync metadata. After one
        // large write, the kernel would cache the file in one piece, and count all of it at each sync.
        let zeros: [UInt8] = [UInt8](repeating: 0, count: 4096)
        try checked("truncate", path, linux_truncate(file.number, 0))
        do {
            for start in stride(from: 0, to: Self.capacity, by: zeros.count) {
                try file.write(zeros.raw, at: Int64(start))
            }
        } catch {
            // The database needs that space more.
            _ = linux_truncate(file.number, 0)
            throw error
        }
        try directory.sync()
        openInode = try file.status().inode
        return file
    }

    private static func frame(
        _ record: [UInt8],
        after previous: UInt64
    ) -> (bytes: [UInt8], checksum: UInt64) {
        var writer: ByteWriter = ByteWriter(capacity: record.count + 20)
        writer.write(previous)
        writer.write(UInt32(record.count))
        writer.write(record)
        let checksum: UInt64 = SipHash.hash(writer.bytes.raw)
        writer.write(checksum)
        return (Array(writer.bytes.dropFirst(MemoryLayout<UInt64>.size)), checksum)
    }
}
