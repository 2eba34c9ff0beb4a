import CLinux
import Synchronization

/// A program that this process started, and whose end it has to see to.
///
/// It leads a process group of its own, so that what is typed at a terminal does not end it, and it is asked to
/// end when the *thread* that started it does: start it on an ``EventLoop``. Whoever owns this calls ``reap()``
/// until the process has ended; it is no zombie after that.
package final class OwnedProcess: Sendable {
    /// Its process id.
    package let id: Int32
    /// How it ended, in the words of `waitpid`.
    ///
    /// Its id may belong to another process from then on.
    private let status = Mutex<Int32?>(nil)

    private init(id: Int32) {
        self.id = id
    }

    /// The descriptor by which a program knows its end of the connection.
    package static let childDescriptor: Int32 = 3

    /// Starts the program at `path`, joined to this process by a socket that nobody else can reach.
    ///
    /// - Parameters:
    ///   - path: The program's file.
    ///   - arguments: What follows its name; a word ends at a zero byte.
    ///   - environment: The variables, as `NAME=value`.
    ///   - prints: Whether what it prints comes by the connection.
    /// - Returns: The process, and our end.
    /// - Throws: ``SystemError`` of `execve` among others; see ``SystemError/isMissing``.
    package static func start(
        path: String,
        arguments: [String],
        environment: [String],
        prints: Bool = false
    ) throws(SystemError) -> (process: OwnedProcess, connection: UnixConnection) {
        let (own, other) = try makeSocketPair()
        let socket = try Descriptor("socketpair", own)
        let childSocket = try Descriptor("socketpair", other)
        // Most programs wait when they read.
        try checked("fcntl", linux_set_nonblocking(childSocket.number, false))
        let id = spawn(
            path,
            arguments: words([path] + arguments),
            environment: words(environment),
            connection: childSocket.number,
            prints: prints
        )
        return (OwnedProcess(id: try checked("execve", id)), UnixConnection(socket))
    }

    private static func words(_ words: [String]) -> [UInt8] {
        words.flatMap { Array($0.utf8.prefix { $0 != 0 }) + [0] }
    }

    /// Sends a signal, unless it has ended.
    package func signal(_ signal: Signal) {
        status.withLock { status in
            if status == nil { linux_kill(id, signal.rawValue) }
        }
    }

    /// Whether it has ended; what is left of it is cleared away then.
    package func reap() -> Bool {
        status.withLock { status in
            guard status == nil else { return true }
            do {
                status = try MeshNet.reap(id)
            } catch {
                // Nothing to wait for: somebody else did.
                status = 0
            }
            return status != nil
        }
    }

    /// The signals that a child gets.
    package enum Signal: Int32, Sendable {
        case kill = 9
        case terminate = 15
        case `continue` = 18
        case stop = 19
    }
}

extension SystemError {
    /// Whether there is no such file (`ENOENT`).
    package var isMissing: Bool { code == Code.noEntry }
}
