import Glibc

/// The permissions and the modification time of a file, which travel with its contents.
///
/// The pointers that it hands to C are those of arrays that outlive each call.
package struct FileAttributes: Hashable, Sendable {
    /// The nine permission bits; set-user-ID, set-group-ID and the sticky bit are left out.
    package let mode: UInt16
    package let seconds: Int64
    package let nanoseconds: UInt32

    package init(mode: UInt16, seconds: Int64, nanoseconds: UInt32 = 0) {
        (self.mode, self.seconds) = (mode & 0o777, seconds)
        self.nanoseconds = min(nanoseconds, 999_999_999)
    }

    /// Reads those of a file, without following a link.
    package init(of path: FilePath) throws(FileError) {
        var status: stat = stat()
        try path.check("stat", unsafe lstat(path.cString, &status))
        self.init(
            mode: UInt16(truncatingIfNeeded: status.st_mode),
            seconds: Int64(status.st_mtim.tv_sec),
            nanoseconds: UInt32(clamping: status.st_mtim.tv_nsec)
        )
    }

    /// Reads the ``parameters`` at the end of a media type.
    package init?(mediaType: String) {
        guard let match = mediaType.firstMatch(of: /;mode=([0-7]+);modified=(-?\d+)\.(\d+)$/),
            let mode = UInt16(match.1, radix: 8), let seconds = Int64(match.2),
            let nanoseconds = UInt32(match.3)
        else { return nil }
        self.init(mode: mode, seconds: seconds, nanoseconds: nanoseconds)
    }

    /// The attributes as parameters of a media type.
    package var parameters: String {
        let fraction: Substring = String(1_000_000_000 + nanoseconds).dropFirst()
        return ";mode=\(String(mode, radix: 8));modified=\(seconds).\(fraction)"
    }

    /// The attributes of a file that is created now.
    package static func new(isFolder: Bool) -> FileAttributes {
        FileAttributes(mode: isFolder ? 0o777 : 0o666, seconds: Int64(time(nil)))
    }

    /// Gives them to a file, less the umask, as far as its file system can store them.
    ///
    /// The owner can always read a file and change a folder, because the node serves and removes them.
    ///
    /// - Returns: `false` if a private file remains open to other users.
    @discardableResult
    package func apply(to path: FilePath, isFolder: Bool) -> Bool {
        let times: [timespec] = [
            timespec(tv_sec: 0, tv_nsec: Self.unchangedTime),
            timespec(tv_sec: Int(seconds), tv_nsec: Int(nanoseconds)),
        ]
        unsafe utimensat(AT_FDCWD, path.cString, times, AT_SYMLINK_NOFOLLOW)
        unsafe chmod(path.cString, mode_t(mode & ~Self.umask | (isFolder ? 0o700 : 0o400)))
        return mode & 0o077 != 0 || (try? FileAttributes(of: path).mode & 0o077) == 0
    }

    /// `UTIME_OMIT`, which Swift cannot import.
    private static let unchangedTime: Int = (1 << 30) - 2

    /// The system call would have to change the mask of all threads in order to read it.
    private static let umask: UInt16 = {
        let status: [UInt8] = (try? FilePath("/proc/self/status").read(4096)) ?? []
        let match: Substring? = String(decoding: status, as: UTF8.self)
            .firstMatch(of: /Umask:\s*([0-7]+)/)?.1
        return match.flatMap { UInt16($0, radix: 8) } ?? 0o022
    }()
}
