import Glibc
import Huddle
package import MeshNet
import MeshWire

/// Runs a command, and pauses, ends and reaps all its descendants.
///
/// It takes over every child of this process, so it needs a process of its own.
package struct Supervisor {
    /// The process ID of the command.
    package let commandID: Int32
    /// Becomes readable when ``nextExit()`` may have a result.
    package let descriptor: Int32
    /// Whether it has sent SIGKILL to all processes.
    package private(set) var hasKilled: Bool = false

    private let descendants: Descendants = Descendants()
    private var killTime: Instant?

    /// Starts the command; `failure` explains why it cannot run.
    package init(_ launch: ProcessLaunch, failure: (SystemError) -> Failure) throws(Failure) {
        let wakeup: (own: Int32, inherited: Int32) = try makeChannelToChild()
        _ = fcntl(wakeup.inherited, F_SETFD, FD_CLOEXEC)
        SignalRelay.relay([SIGCHLD], to: wakeup.inherited)
        ProcessTree.adoptOrphans()
        descriptor = wakeup.own
        do {
            commandID = try ChildProcess(launch).id
        } catch {
            throw failure(error)
        }
    }

    /// Whether any process is left.
    package var hasProcesses: Bool { ProcessTree.hasChildren }

    /// Whether ``kill(after:)`` has been called.
    package var isEnding: Bool { killTime != nil }

    /// Stops all processes, including those that are born meanwhile.
    package func pause() { descendants.freeze() }

    /// Stops the processes that a signal will reach in the same way after that.
    ///
    /// A stopped process gives a signal to any of its threads, and Python's main thread would sleep on.
    package func pauseSingleThreaded() { descendants.freeze { $0.threadCount > 1 } }

    package func resume() { descendants.send(SIGCONT) }

    /// Sends SIGTERM to all processes, and resumes them.
    ///
    /// A second signal would cut a cleanup short. So it spares the members of a group that has
    /// `received` one already, unless they ignore that signal.
    package func terminate(received: (signal: Int32, group: Int32)? = nil) {
        descendants.send(SIGTERM) { entry in
            received.map { entry.group == $0.group && !entry.ignores($0.signal) } ?? false
        }
        resume()
    }

    /// Makes ``nextExit()`` kill the processes that are left after `grace`; the earliest time counts.
    package mutating func kill(after grace: Duration) {
        killTime = min(killTime ?? .distantFuture, SystemClock.now() + grace)
    }

    /// Reaps the command or an orphan, if one has ended; call it regularly while ``isEnding``.
    package mutating func nextExit() -> ChildExit? {
        if waitReadable([descriptor], within: .zero)[0] { _ = readSome(descriptor) }
        if let exit = ProcessTree.reapChild() { return exit }
        if let killTime, SystemClock.now() >= killTime, hasProcesses {
            descendants.killAll()
            hasKilled = true
        }
        return nil
    }

    /// Kills all descendants of this process, such as those of a killed supervisor, and waits for them.
    package static func killDescendants() {
        while true {
            while ProcessTree.reapChild() != nil {}
            // Unlike a search, this misses no process that is just forking.
            guard ProcessTree.hasChildren else { return }
            Descendants().killAll()
            usleep(2000)
        }
    }
}
