import CLinux
import MeshWire
import Synchronization

/// A file beside a database that counts its writes, so that lost writes and restored copies show.
///
/// The file also holds its own change time. The kernel sets that, so no copy can keep it.
///
/// ```
/// count u64 · change time in nanoseconds u64 · SipHash of both u64
/// ```
package final class WriteMark: Sendable {
    /// What the file says about the database.
    package enum Reading: Hashable, Sendable {
        case missing, damaged
        /// The file was copied, restored or otherwise changed after its last write.
        case copied
        case count(UInt64)
    }

    private struct State: ~Copyable {
        var file: FileDescriptor?
        var stamp: Int64 = 0
        /// When the write began that gave the file this change time.
        var stampedAt: ContinuousClock.Instant?
    }

    /// The time by which the change time may pass the stored one; spares most writes a second one.
    private static let tolerance: Duration = .milliseconds(100)
    /// The same in nanoseconds when reading; after a power cut, the stored time may also lack the last unsynced writes.
    private static let readTolerance: Int64 = 250_000_000

    package let path: String
    private let state: Mutex<State> = Mutex(State())

    /// Names the mark of the database at a path that ends in `.db`.
    package init(ofDatabase path: String) { self.path = path.dropLast(2) + "mark" }

    package func read() -> Reading {
        do {
            let descriptor: Int32 = FileCalls.openForReading(FileCalls.workingDirectory, path)
            let file: FileDescriptor = try FileDescriptor("open", path, descriptor)
            let bytes: [UInt8] = try file.read(limit: 25)
            var reader: ByteReader = ByteReader(bytes.raw)
            guard let count: UInt64 = try? reader.read(), let word: UInt64 = try? reader.read(),
                bytes == Self.encode(count, stamp: Int64(bitPattern: word))
            else { return .damaged }
            let age: Int64 = try file.status().changed_nanoseconds &- Int64(bitPattern: word)
            return age > Self.readTolerance ? .copied : .count(count)
        } catch {
            return error.code == FileError.Code.noEntry ? .missing : .damaged
        }
    }

    /// Stores the number of the database's last write, without waiting for the disk.
    package func write(_ count: UInt64) throws(FileError) {
        try state.withLock { state throws(FileError) in
            if state.file == nil { state.file = try open() }
            guard let file = state.file.take() else { return }
            // The second write stores the time of the first; a stalled disk may need more.
            for _ in 0..<4 {
                let start: ContinuousClock.Instant = .now
                try file.write(Self.encode(count, stamp: state.stamp).raw, at: 0)
                if let stampedAt = state.stampedAt, .now - stampedAt <= Self.tolerance { break }
                (state.stamp, state.stampedAt) = (try file.status().changed_nanoseconds, start)
            }
            state.file = consume file
        }
    }

    /// Writes the mark again if something changed the file's attributes, as some backup programs do.
    package func refresh(_ count: UInt64) throws(FileError) {
        guard read() == .copied else { return }
        try write(count)
        sync()
    }

    /// Waits until the mark is on the disk; it does not hold up ``write(_:)``.
    package func sync() {
        let descriptor: Int32 = FileCalls.openForReading(FileCalls.workingDirectory, path)
        // A mark that lags only weakens the check.
        if let file = try? FileDescriptor("open", path, descriptor) { _ = linux_sync(file.number) }
    }

    private func open() throws(FileError) -> FileDescriptor {
        let descriptor: Int32 = FileCalls.openLock(FileCalls.workingDirectory, path)
        let file: FileDescriptor = try FileDescriptor("open", path, descriptor)
        // A damaged file may be longer.
        try checked("truncate", path, linux_truncate(file.number, 24))
        return file
    }

    private static func encode(_ count: UInt64, stamp: Int64) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 24)
        writer.write(count)
        writer.write(UInt64(bitPattern: stamp))
        writer.write(SipHash.hash(writer.bytes))
        return writer.bytes
    }
}
