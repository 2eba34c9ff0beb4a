import CLinux

/// Why a control socket cannot be opened.
package enum UnixSocketError: Error, Hashable, Sendable {
    /// A process listens at the path already; its id is 0 if it could not be learned.
    case inUse(path: String, process: Int32)
    /// The directory is not one of this user's with mode 0700.
    case directoryNotPrivate(path: String)
    /// Something that is no socket stands at the path.
    case notSocket(path: String)
    /// The system refused.
    case system(SystemError, path: String)
}

extension UnixSocketError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .inUse(let path, let process):
            process > 0
                ? "process \(process) is already listening on \(path)"
                : "another process is already listening on \(path)"
        case .directoryNotPrivate(let path) where LocalUser.owner(ofFile: path) != LocalUser.current:
            "the directory \(path) must be owned by you and private, but belongs to another user; "
                + "set XDG_RUNTIME_DIR to a folder of your own"
        case .directoryNotPrivate(let path):
            "the directory \(path) must be owned by you and private; run: chmod 700 '\(path)'"
        case .notSocket(let path):
            "\(path) exists and is not a socket; move or remove it"
        case .system(let error, let path):
            "\(path): \(error)"
        }
    }
}

/// A Unix stream socket that listens at a path (0600, in a directory of 0700).
///
/// Only processes of the same user or of root are let in (`SO_PEERCRED`). With a group, so are its
/// members, and the modes are 0660 and 0750.
package final class UnixListener {
    /// Where it listens.
    package let path: String
    /// The group whose members may connect too.
    package let group: LocalGroup?
    private let socket: Descriptor
    private var isOpen = true
    /// Device, inode: what ``close()`` may remove.
    private let identity: (UInt64, UInt64)
    /// Connections of other users that were turned away.
    package private(set) var refused = 0

    /// Listens at `path`; makes its directory if need be and takes the place of a dead socket.
    ///
    /// Throws ``UnixSocketError/inUse(path:process:)`` if somebody answers there.
    package init(path: String, group: LocalGroup? = nil) throws(UnixSocketError) {
        self.path = path
        self.group = group
        do {
            let directory = try Self.prepareDirectory(of: path, for: group)
            // Two processes that find the same dead socket must not both remove it: the second
            // would remove the first one's. The lock ends with the descriptor, a moment later.
            try checked("flock", linux_lock_waiting(directory.number))
            var number = listenUnix(path)
            if -number == SystemError.Code.addressInUse {
                try Self.removeDead(path)
                number = listenUnix(path)
            }
            socket = try Descriptor("bind", number)
            if let group { try share(path, with: group, mode: 0o660) }
            let status = try status(path)
            identity = (status.device, status.inode)
        } catch let error as SystemError {
            throw .system(error, path: path)
        } catch let error as UnixSocketError {
            throw error
        } catch {
            preconditionFailure("unexpected error: \(error)")
        }
    }

    deinit {
        close()
    }

    /// Makes the directory of `path` if need be, and opens it if it is this user's alone.
    private static func prepareDirectory(
        of path: String,
        for group: LocalGroup?
    ) throws -> Descriptor {
        let slash = path.lastIndex(of: "/")
        let name = slash.map { $0 == path.startIndex ? "/" : String(path[..<$0]) } ?? "."
        let made = makeDirectory(name)
        if made < 0, -made != SystemError.Code.exists { try checked("mkdir", made) }
        // The owner of a symbolic link could point it elsewhere later.
        guard [0, linux_effective_user()].contains(try status(name).owner) else {
            throw UnixSocketError.directoryNotPrivate(path: name)
        }
        let directory = try Descriptor("open", openDirectory(name))
        let found = try status(directory.number)
        let forbidden: UInt32 = group == nil ? 0o077 : 0o027
        guard found.owner == linux_effective_user(), found.mode & forbidden == 0 else {
            throw UnixSocketError.directoryNotPrivate(path: name)
        }
        if let group { try share(name, with: group, mode: 0o750) }
        return directory
    }

    /// Removes a socket file that nobody listens at.
    private static func removeDead(_ path: String) throws {
        let found = try status(path)
        guard !found.regular, !found.directory, !found.link else {
            throw UnixSocketError.notSocket(path: path)
        }
        let attempt = connectUnix(path)
        if attempt >= 0 {
            let process = linux_peer_process(attempt)
            linux_close(attempt)
            throw UnixSocketError.inUse(path: path, process: max(0, process))
        }
        guard -attempt == SystemError.Code.connectionRefused else {
            throw SystemError(call: "connect", code: -attempt)
        }
        try checked("unlink", unlink(path))
    }

    /// The descriptor, for ``EventLoop/register(_:readable:writable:handler:)``.
    package var descriptor: Int32 { socket.number }

    /// The next waiting connection of an allowed user, or `nil` if none waits.
    ///
    /// Throws when this process has too many files open; then close some before the next turn, since
    /// the listener stays readable.
    package func accept() throws(SystemError) -> UnixConnection? {
        while true {
            let number = linux_unix_accept(socket.number)
            guard -number != SystemError.Code.again else { return nil }
            // The other end gave up before we came.
            if -number == SystemError.Code.connectionAborted { continue }
            let connection = try Descriptor("accept4", number)
            let user = linux_peer_user(connection.number)
            let isOwner: Bool = user == Int64(linux_effective_user()) || user == 0
            guard isOwner || group.map({ linux_peer_has_group(number, $0.id) }) == true else {
                refused += 1
                continue
            }
            return UnixConnection(connection, isOwner: isOwner)
        }
    }

    /// Whether the socket's file still exists, so that clients can connect.
    package var isReachable: Bool {
        (try? status(path)).map { ($0.device, $0.inode) == identity } ?? false
    }

    /// Removes the socket's file, if it is still this one; connections stay.
    package func close() {
        guard isOpen else { return }
        isOpen = false
        // A file that is gone or foreign is left alone.
        if isReachable { _ = unlink(path) }
    }
}
