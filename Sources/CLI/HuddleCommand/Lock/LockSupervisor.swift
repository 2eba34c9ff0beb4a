import Glibc
import Huddle
import HuddleConsole
import Synchronization

/// The process between `huddle lock` and its command, which ends the command's processes if `huddle lock` is killed.
///
/// It has a copy of the connection to the node, so the lock lasts until they are gone.
enum LockSupervisor {
    /// The byte on the channel that says that the lock is lost; any other is a signal to pass on.
    static let lockLost: UInt8 = 0xff
    /// The time that a command gets to end; a lock passes on two seconds after its loss at the earliest.
    static let grace: Duration = .seconds(1)
    /// The same after `huddle lock` was killed, when the next holder waits.
    private static let shortGrace: Duration = .milliseconds(200)

    private static let isInterrupted: Atomic<Bool> = Atomic(false)

    /// Runs the command, and returns its status.
    static func run(
        _ command: [[UInt8]],
        channel: Int32,
        connection: Int32
    ) throws(Failure) -> Int32 {
        for descriptor in [channel, connection] { _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC) }
        let child: Int32 = Descendants.start(command, deathSignal: SIGKILL)
        guard child > 0 else {
            let name: String = String(decoding: command[0], as: UTF8.self)
            throw Failure(
                "command",
                "cannot run '\(name)': \(systemMessage(-child))",
                exit: child == -ENOENT ? 127 : 126
            )
        }
        // What a terminal sends to the whole group is for the command to answer.
        for number in [SIGINT, SIGTERM, SIGHUP, SIGQUIT] {
            signal(number) { _ in LockSupervisor.noteInterruption() }
        }
        onThread { obey(channel, child: child) }
        while let (id, status) = waitForChild() {
            guard id == child else { continue }
            if isInterrupted.load(ordering: .sequentiallyConsistent) {
                Descendants.end(grace: grace)
            }
            return status
        }
        return ExitCode.failure
    }

    private static func noteInterruption() {
        isInterrupted.store(true, ordering: .sequentiallyConsistent)
    }

    private static func obey(_ channel: Int32, child: Int32) {
        while let order = readSome(channel, limit: 1)?.first {
            noteInterruption()
            if order == lockLost {
                Descendants.end(grace: grace)
            } else {
                kill(child, Int32(order))
            }
        }
        noteInterruption()
        Descendants.end(grace: shortGrace)
    }
}
