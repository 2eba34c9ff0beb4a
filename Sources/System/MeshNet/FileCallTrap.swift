import CLinux

/// A regular file, whatever its name is now.
package struct FileIdentity: Hashable, Sendable {
    private let device: UInt64
    private let inode: UInt64
    /// Tells a new file from a deleted one whose inode it has got.
    private let birth: Int64

    fileprivate init(_ file: linux_file) {
        device = file.device
        inode = file.inode
        birth = file.birth
    }

    /// Returns `nil` unless the path leads to a regular file.
    package init?(path: String) {
        // The call only reads the string.
        let file: linux_file = unsafe linux_file_at(path)
        guard file.error == 0, !file.is_directory else { return nil }
        self.init(file)
    }
}

/// A system call of another process, which waits for its answer.
package struct FileCall: Sendable {
    package enum Kind: Sendable {
        /// `isSynced` if the bytes are on the disk when the call returns, as with `O_DSYNC`.
        case write(Range<Int>, isSynced: Bool)
        case allocate(Range<Int>)
        /// The file gets a shared mapping that can be written.
        case map
        case sync
        case syncDirectory
        case syncAll
        /// The process does not let this one see its descriptors.
        case hidden
    }

    package let kind: Kind
    package let file: FileIdentity
    package let size: Int
    /// A symbolic link to the file, for as long as the call waits.
    package let link: String
}

/// Stops the calls with which some processes write and sync files, until this process has seen them.
package final class FileCallTrap: Sendable {
    private let listener: Descriptor

    /// Traps the calling thread and every process that it starts, for good; another thread must ``serve(_:)``.
    package init() throws(SystemError) {
        listener = try Descriptor("seccomp", linux_trap_file_calls())
    }

    /// Answers calls until all those processes have ended; `decide` returns an `errno`, or zero to let a call run.
    package func serve(_ decide: (FileCall) -> Int32) {
        while true {
            let raw: linux_file_call = linux_next_file_call(listener.number)
            guard let kind = Self.kind(of: raw) else { return }
            let call: FileCall = FileCall(
                kind: kind,
                file: FileIdentity(raw.file),
                size: Int(raw.file.size),
                link: "/proc/\(raw.thread)/fd/\(raw.fd)"
            )
            linux_answer_file_call(listener.number, raw.id, decide(call))
        }
    }

    private static func kind(of call: linux_file_call) -> FileCall.Kind? {
        let range: Range<Int> = Int(call.offset)..<Int(call.offset + call.count)
        return switch Int(call.kind) {
        case LINUX_WRITE: .write(range, isSynced: call.is_synced)
        case LINUX_ALLOCATE: .allocate(range)
        case LINUX_MAP: .map
        case LINUX_SYNC: call.file.is_directory ? .syncDirectory : .sync
        case LINUX_SYNC_ALL: .syncAll
        case LINUX_HIDDEN: .hidden
        default: nil
        }
    }
}
