import CLinux
import MeshWire
import Synchronization

/// A process that this one has started.
///
/// It stays a zombie until its owner has seen it end, or has called ``discard()``.
package final class ChildProcess: Sendable {
    /// Its process ID, which also names its process group unless it is attached.
    package let id: Int32
    /// Once this is set, the ID may belong to another process.
    private let exit: Mutex<ChildExit?> = Mutex(nil)

    /// Starts a program, and throws if it cannot run; see ``SystemError/isMissing``.
    package init(_ launch: ProcessLaunch) throws(SystemError) {
        id = try launch.spawn()
    }

    /// Sends a signal to the process alone, unless it has been reaped.
    package func signal(_ number: Int32) { send(number, to: id) }

    /// Sends a signal to its process group, unless it has been reaped.
    package func signalGroup(_ number: Int32) { send(number, to: -id) }

    /// Returns how the process has ended, or `nil` while it runs.
    ///
    /// The kernel keeps no status for a parent that ignores SIGCHLD; it then counts as 0.
    package func reap() -> ChildExit? {
        exit.withLock { exit in
            guard exit == nil else { return exit }
            var child: linux_child = linux_wait_child(id, false, true)
            guard child.id != 0 else { return nil }
            child.id = id
            exit = ChildExit(child)
            return exit
        }
    }

    /// Blocks until the process has ended.
    @discardableResult
    package func wait() -> ChildExit {
        while true {
            if let exit = reap() { return exit }
            // This leaves the zombie, so that other threads can send signals meanwhile.
            _ = linux_wait_child(id, true, false)
        }
    }

    /// Blocks until the process has ended; returns `nil` if it still runs after `timeout`.
    package func wait(within timeout: Duration) -> ChildExit? {
        let deadline: Instant = SystemClock.now() + timeout
        while reap() == nil, SystemClock.now() < deadline { sleepThread(microseconds: 2000) }
        return reap()
    }

    /// Kills the process, and reaps it without blocking the caller.
    package func discard() {
        guard reap() == nil else { return }
        signal(SignalNumber.kill)
        // Without a thread, only a zombie is left.
        try? startThread(name: "reaper") { self.wait() }
    }

    private func send(_ number: Int32, to target: Int32) {
        exit.withLock { if $0 == nil { _ = linux_kill(target, number) } }
    }
}

/// How a child has ended.
package struct ChildExit: Sendable {
    package let id: Int32
    /// The signal that has killed it.
    package let signal: Int32?
    /// Its status as a shell reports it.
    package let status: Int32

    init(_ child: linux_child) {
        assert(child.id > 0)
        id = child.id
        signal = child.was_killed ? child.code : nil
        status = child.was_killed ? 128 + child.code : child.code
    }
}

extension SystemError {
    /// Whether there is no such file (`ENOENT`).
    package var isMissing: Bool { code == Code.noEntry }
}
