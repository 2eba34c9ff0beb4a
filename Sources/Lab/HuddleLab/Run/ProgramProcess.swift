import Foundation
import Glibc
import Huddle
import HuddleConsole
import MeshNet
import MeshWire
import Synchronization

/// One running program of an experiment, with all the processes of its group.
///
/// The agent adopts orphans, so it learns the exit status of a process that outlives its parent.
final class ProgramProcess: Sendable {
    private struct State {
        var output: ProgramOutput
        /// When the group is killed, and why that is a failure.
        var deadline: (time: Instant, reason: String)?
        var pausedSince: Instant?
        var isTerminated: Bool = false
        /// Whether the process that the lab started has ended.
        var hasExited: Bool = false
        var hasFailed: Bool = false
        /// Whether the outcome is reported; from then on, the group's ID may belong to another.
        var isOver: Bool = false
    }

    private let child: ChildProcess
    private let number: Int
    private let grace: Double
    private let mustSayReady: Bool
    private let emit: @Sendable (Record.Event) -> Void
    private let state: Mutex<State>

    /// Whether it has ended, and all its output and its outcome are reported.
    var isFinished: Bool { state.withLock(\.isOver) }

    init(
        _ program: Program,
        number: Int,
        of plan: AgentPlan,
        environment: [String],
        emit: @escaping @Sendable (Record.Event) -> Void
    ) throws(Failure) {
        let (output, errors, lifeline) = try (makePipe(), makePipe(), makePipe())
        let watchdog: ChildProcess
        // The ends must be closed before the first poll, which takes an open pipe for a stray process.
        do {
            defer { for end in [output.writing, errors.writing, lifeline.reading] { close(end) } }
            child = try ChildProcess.start(
                command: program.command,
                in: plan.workingFolder,
                environment: environment,
                output: .descriptor(output.writing),
                errors: .descriptor(errors.writing)
            )
            // This one kills the group when the pipe closes, even if the agent itself was killed.
            watchdog = try ChildProcess.start(
                ["-c", #"read -r _; kill -s KILL -- "-$0""#, "\(child.id)"],
                program: "/bin/sh",
                environment: [],
                input: lifeline.reading,
                output: .nothing,
                errors: .nothing
            )
        }
        (self.number, self.emit, grace) = (number, emit, program.grace)
        mustSayReady = program.saysReady && plan.incarnation == 0
        state = Mutex(
            State(
                output: ProgramOutput(
                    [output.reading, errors.reading],
                    program: number,
                    of: plan,
                    emit: emit
                )
            )
        )
        emit(.launched(program: number))
        onThread { [self] in
            while let descriptors = state.withLock({ poll(&$0) }) {
                _ = waitReadable(descriptors, within: .milliseconds(20))
            }
            watchdog.signal(SIGKILL)
            while watchdog.reap() == nil || !child.reapGroup().isEmpty { usleep(1000) }
            for end in [output.reading, errors.reading, lifeline.writing] { close(end) }
        }
    }

    /// A pause does not use up the time that the program has to end.
    func setPaused(_ isPaused: Bool) {
        state.withLock { state in
            guard !state.isOver else { return }
            child.signalGroup(isPaused ? SIGSTOP : SIGCONT)
            if let since = state.pausedSince.take() {
                state.deadline?.time += SystemClock.now() - since
            }
            if isPaused { state.pausedSince = SystemClock.now() }
        }
    }

    /// Asks the program to end; it fails if it has not done so within its grace time.
    func terminate() {
        state.withLock { state in
            guard !state.isOver, !state.hasExited, !state.isTerminated else { return }
            state.isTerminated = true
            state.deadline = (
                SystemClock.now() + .seconds(grace),
                "it was killed, because it had not ended \(significant(grace)) s after SIGTERM; 'grace' gives it more time"
            )
            child.signalGroup(SIGTERM)
        }
    }

    /// Kills the program with its node, after reporting all that it has done until now.
    func kill() {
        state.withLock { state in
            guard !state.isOver else { return }
            child.signalGroup(SIGSTOP)
            guard poll(&state) != nil else { return }
            if state.hasExited, !state.isTerminated, let reason = state.deadline?.reason {
                fail(reason, &state)
            }
            abort(&state)
        }
    }

    /// Takes the output and the exit statuses that have arrived; returns what to wait for, unless it is over.
    private func poll(_ state: inout State) -> [Int32]? {
        guard !state.isOver else { return nil }
        let (ended, isEmpty) = child.reapGroup()
        if isEmpty { state.output.finish(isInterrupted: false) } else { state.output.read() }
        if let problem = state.output.problem { fail(problem, &state) }
        for (id, status) in ended { noteExit(status, isMain: id == child.id, &state) }
        if isEmpty {
            if !state.output.openDescriptors.isEmpty {
                fail("it left a process running outside its process group", &state)
            } else if mustSayReady, !state.output.isReady {
                fail(#"it ended without printing {"ready": true}"#, &state)
            }
            state.isOver = true
        } else if let (time, reason) = state.deadline, state.pausedSince == nil,
            time < SystemClock.now()
        {
            fail(reason, &state)
            abort(&state)
        }
        return state.isOver ? nil : state.output.openDescriptors
    }

    private func noteExit(_ status: Int32, isMain: Bool, _ state: inout State) {
        if let fault = ChildProcess.fault(
            in: status,
            isMain: isMain,
            isTerminated: state.isTerminated
        ) {
            fail(fault, &state)
        }
        guard isMain else { return }
        state.hasExited = true
        state.deadline =
            state.deadline ?? (
                SystemClock.now() + ChildProcess.settlingTime, ChildProcess.leftoverWork
            )
    }

    private func abort(_ state: inout State) {
        state.output.finish(isInterrupted: true)
        if let problem = state.output.problem { fail(problem, &state) }
        child.signalGroup(SIGKILL)
        state.isOver = true
    }

    /// Reports the first failure at once, so that it counts whatever happens to the node later.
    private func fail(_ reason: String, _ state: inout State) {
        guard !exchange(&state.hasFailed, with: true) else { return }
        emit(.programFailed(number, reason: reason, lastLines: state.output.lastLines))
    }
}
