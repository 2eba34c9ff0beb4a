import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import MeshNet
import MeshWire

/// The process between `huddle lock` and its command, which holds the lock for as long as the command's processes run.
///
/// It is outside their process group, so it goes on when the job is stopped or killed. On its channel, `huddle lock`
/// sends each signal that it gets, and a zero once it has begun to do so.
enum LockSupervisor {
    /// The supervisor's first byte on the channel; without one, it has been killed.
    enum Outcome: UInt8 {
        case finished, interrupted, lost, lostBeforeStart
        /// The command has exited with the status in the next byte, and other processes keep the lock.
        case inBackground
    }

    /// The time between SIGTERM and SIGKILL after `huddle lock` was killed.
    private static let killGrace: Duration = .milliseconds(200)
    /// How long `huddle lock` waits for processes that end just after the command, to return with the lock released.
    private static let settlingTime: Duration = .milliseconds(200)

    /// Runs the command, and returns its status; with `waitsForBackground`, once all its descendants have ended too.
    static func run(
        _ words: [[UInt8]],
        channel: Int32,
        connection: Int32,
        lock: Int,
        grace: Duration,
        waitsForBackground: Bool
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
            if outcome != .inBackground { sendByte(outcome.rawValue, to: channel) }
        }
        guard lease.renew() else { return ExitCode.failure }
        outcome = .finished
        var command: SupervisedCommand = try SupervisedCommand(words, grace: grace)
        if first != 0 { command.forward(Int32(first)) }
        var isOrphaned: Bool = false
        var settledAt: Instant?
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
            guard waitsForBackground, command.hasProcesses else { return status }
            settledAt = settledAt ?? SystemClock.now() + settlingTime
            guard let settledAt, SystemClock.now() >= settledAt else { continue }
            outcome = .inBackground
            releaseInheritedFiles()
            sendByte(outcome.rawValue, to: channel)
            sendByte(UInt8(truncatingIfNeeded: status), to: channel)
            superviseBackground(of: &command, under: &lease)
            return status
        }
    }

    /// Keeps the lock until the processes that the command has left are gone, and ends them if it is lost.
    private static func superviseBackground(
        of command: inout SupervisedCommand,
        under lease: inout LockLease
    ) {
        var isHeld: Bool = true
        while command.hasProcesses {
            _ = waitReadable(
                [isHeld ? lease.descriptor : -1, command.descriptor],
                within: .milliseconds(100)
            )
            if isHeld, !lease.renew() {
                isHeld = false
                command.terminate(within: SupervisedCommand.shortGrace)
            }
            _ = command.poll()
        }
    }

    /// Lets go of the caller's pipes and files, so that `$(huddle lock ...)` does not wait for this process.
    private static func releaseInheritedFiles() {
        guard let null = openForReading("/dev/null") else { return }
        let names: [String] =
            (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")) ?? []
        // This process opens its own descriptors with FD_CLOEXEC.
        for descriptor in names.compactMap({ Int32($0) }) where fcntl(descriptor, F_GETFD) == 0 {
            dup2(null, descriptor)
        }
        close(null)
    }
}
