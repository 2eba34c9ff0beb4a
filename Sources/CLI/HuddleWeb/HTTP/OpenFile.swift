import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import MeshStore

/// A regular file that stays open as long as this object lives.
///
/// The system calls are safe because they keep no pointer, and get buffers of the stated sizes.
final class OpenFile: Sendable {
    private let descriptor: Int32

    convenience init(reading path: FilePath) throws(Failure) {
        try self.init(path, flags: O_RDONLY)
    }

    /// Creates a file that only this user can read.
    convenience init(creating path: FilePath) throws(Failure) {
        try self.init(path, flags: O_RDWR | O_CREAT | O_EXCL)
    }

    private init(_ path: FilePath, flags: Int32) throws(Failure) {
        let name: [CChar] = path.bytes.map(CChar.init(truncatingIfNeeded:)) + [0]
        descriptor = unsafe open(name, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0o600)
        guard descriptor >= 0 else {
            throw Failure("file", "cannot open \(path.name): \(systemMessage(errno))")
        }
    }

    deinit { close(descriptor) }

    var size: UInt64 {
        var status: stat = stat()
        return unsafe fstat(descriptor, &status) == 0 ? UInt64(status.st_size) : 0
    }

    /// Returns at least one byte and at most 64 KiB.
    func read(at offset: UInt64) throws(Failure) -> ArraySlice<UInt8> {
        var buffer: [UInt8] = Array(repeating: 0, count: 65_536)
        let count: Int = unsafe pread(descriptor, &buffer, 65_536, Int(offset))
        guard count > 0 else { throw Failure("file", "the file has become shorter or unreadable") }
        return buffer[..<count]
    }

    func sync() throws(Failure) {
        guard fsync(descriptor) == 0 else { throw Failure("file", systemMessage(errno)) }
    }

    func write(_ bytes: [UInt8]) throws(Failure) {
        let code: Int32 = writeAll(bytes, to: descriptor)
        guard code == 0 else { throw Failure("file", systemMessage(code)) }
    }
}
