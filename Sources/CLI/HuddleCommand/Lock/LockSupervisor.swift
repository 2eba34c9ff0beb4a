import Glibc
import Huddle
import HuddleConsole

/// The process between `huddle lock` and its command, which holds the lock for as long as the command's processes run.
///
/// It is outside their process group, so it goes on when the job is stopped or killed. On its channel, `huddle lock`
/// sends each signal that it gets, and a zero once it has begun to do so.
enum LockSupervisor {
    /// The supervisor's only byte on the channel; without one, it has been killed.
    enum Outcome: UInt8 {
        case finished, interrupted, lost, lostBeforeStart
    }

    /// The time between SIGTERM and SIGKILL after `huddle lock` was killed.
    private static let killGrace: Duration = .milliseconds(200)

    /// Runs the command, and returns its status.
    static func run(
        _ words: [[UInt8]],
        channel: Int32,
        connection: Int32,
        lock: Int,
        grace: Duration
    ) throws(Failure) -> Int32 {
        for descriptor in [channel, connection] { _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC) }
        guard let client = ControlClient(inheriting: connection),
            let first = readSome(channel, limit: 1)?.first
        else {
            return ExitCode.failure
        }
        var lease: LockLease = LockLease(lock, on: client)
        var outcome: Outcome = .lostBeforeStart
        defer {
            lease.release()
            sendByte(outcome.rawValue, to: channel)
        }
        guard lease.renew() else { return ExitCode.failure }
        outcome = .finished
        var command: SupervisedCommand = try SupervisedCommand(words, grace: grace)
        if first != 0 { command.forward(Int32(first)) }
        var isOrphaned: Bool = false
        while true {
            let watched: [Int32] = [
                isOrphaned ? -1 : channel, outcome == .lost ? -1 : lease.descriptor,
                command.descriptor,
            ]
            if waitReadable(watched, within: .milliseconds(100))[0] {
                if let number = readSome(channel, limit: 1)?.first {
                    if number != 0 { command.forward(Int32(number)) }
                } else {
                    isOrphaned = true
                    command.terminate(within: killGrace)
                }
            }
            if outcome != .lost, !lease.renew() {
                outcome = .lost
                // The lock passes on two seconds after its loss at the earliest.
                command.terminate(within: SupervisedCommand.shortGrace)
            }
            guard let status = command.poll() else { continue }
            if outcome != .lost, command.wasInterrupted { outcome = .interrupted }
            return status
        }
    }
}
