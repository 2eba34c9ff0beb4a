import Foundation
import Glibc
import Huddle
import HuddleConsole
import MeshNet
import MeshWire
import Synchronization

/// One running program of an experiment, with all the processes of its group.
final class ProgramProcess: Sendable {
    private struct State {
        /// When the program is killed, once it has been asked to end.
        var deadline: Instant?
        var isKilled: Bool = false
        /// From then on, its process ID may belong to another.
        var hasExited: Bool = false
        var isReported: Bool = false
    }

    /// The time between SIGTERM and SIGKILL.
    private static let grace: Duration = .seconds(2)

    private let child: ChildProcess
    private let state: Mutex<State> = Mutex(State())

    /// Whether it has ended, and all its output and its outcome are reported.
    var isFinished: Bool { state.withLock(\.isReported) }

    init(
        _ program: Program,
        number: Int,
        in folder: String,
        environment: [String],
        emit: @escaping @Sendable (Record.Event) -> Void
    ) throws(Failure) {
        let (output, errors, lifeline) = try (makePipe(), makePipe(), makePipe())
        defer { for end in [output.writing, errors.writing, lifeline.reading] { close(end) } }
        // The command's words are the shell's arguments, so it never interprets them.
        child = try ChildProcess.start(
            ["-c", #"cd -- "$1" 2>/dev/null; shift; exec "$@""#, "huddle", folder]
                + program.command,
            program: "/bin/sh",
            environment: environment,
            output: .descriptor(output.writing),
            errors: .descriptor(errors.writing)
        )
        // This one kills the group when the pipe closes, even if the agent itself was killed.
        let watchdog: ChildProcess = try ChildProcess.start(
            ["-c", #"read -r _; kill -s KILL -- "-$0""#, "\(child.id)"],
            program: "/bin/sh",
            environment: [],
            input: lifeline.reading,
            output: .nothing,
            errors: .nothing
        )
        emit(.launched(program: number))
        onThread { [self] in
            var reader: ProgramOutput = ProgramOutput([output.reading, errors.reading], emit: emit)
            let status: Int32 = wait(reading: &reader)
            watchdog.signal(SIGKILL)
            reader.finish()
            while watchdog.reap() == nil { usleep(1000) }
            close(lifeline.writing)
            if let reason = failure(status) ?? reader.problem {
                emit(.programFailed(number, reason: reason, lastLines: reader.lastLines))
            }
            state.withLock { $0.isReported = true }
        }
    }

    func setPaused(_ isPaused: Bool) { signal(isPaused ? SIGSTOP : SIGCONT) { _ in } }

    /// Asks the program to end, and kills it if it does not.
    func terminate() {
        signal(SIGTERM) { $0.deadline = $0.deadline ?? SystemClock.now() + Self.grace }
    }

    func kill() { signal(SIGKILL) { $0.isKilled = true } }

    private func signal(_ number: Int32, _ note: (inout State) -> Void) {
        state.withLock { state in
            guard !state.hasExited else { return }
            note(&state)
            child.signalGroup(number)
        }
    }

    /// Reads the output until the program exits, kills what it leaves behind, and returns its status.
    private func wait(reading reader: inout ProgramOutput) -> Int32 {
        while true {
            reader.read(within: .milliseconds(20))
            if state.withLock(\.deadline) ?? .distantFuture < SystemClock.now() { kill() }
            let status: Int32? = state.withLock { state in
                guard let status = child.reap() else { return nil }
                state.hasExited = true
                child.signalGroup(SIGKILL)
                return status
            }
            if let status { return status }
        }
    }

    /// An end that the lab has caused is no failure.
    private func failure(_ status: Int32) -> String? {
        let isExpected: Bool = state.withLock {
            $0.isKilled && status == Signals.exitCode(SIGKILL)
                || $0.deadline != nil && status == Signals.exitCode(SIGTERM)
        }
        guard status != 0, !isExpected else { return nil }
        return "exit status \(status)" + (status > 128 ? " (signal \(status - 128))" : "")
    }
}
