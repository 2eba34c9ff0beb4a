import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import MeshNet
import MeshWire
import Synchronization

/// One running command of an experiment; it reports the command's output and outcome.
final class ProgramProcess: Sendable {
    enum Role {
        case program, server
        /// Ends when its server is ready.
        case probe
    }

    /// What all commands of one program on one node share.
    struct Setting: Sendable {
        let program: Program
        let number: Int
        let plan: AgentPlan
        let environment: [String]
        let disk: HostDisk
        /// Returns the time of the run at an instant.
        let runTime: @Sendable (Instant) -> Double
        let emit: @Sendable (Record.Event) -> Void
    }

    private struct State {
        var tree: CommandTree
        var output: ProgramOutput
        /// When the grace time ends, or else the time for leftover work to settle.
        var deadline: Instant?
        var pausedSince: Instant?
        var isTerminated: Bool = false
        var isKilled: Bool = false
        var isReady: Bool = false
        var hasFailed: Bool = false
        var hasGivenUp: Bool = false
    }

    static let serverEnded: String = "the server has ended"
    /// A command that fails within this time, and has printed no JSON, has not got going.
    private static let startupTime: Duration = .seconds(5)

    let role: Role
    let number: Int
    private let program: Program
    private let launch: Instant = SystemClock.now()
    private let emit: @Sendable (Record.Event) -> Void
    private let disk: HostDisk
    private let earlierDiskErrors: Int
    private let state: Mutex<State>

    /// Whether it has ended, and all its output and its outcome are reported.
    var isFinished: Bool { state.withLock(\.tree.isOver) }

    /// Whether it has yet to be paused or resumed.
    var hasOpenOrders: Bool { state.withLock { !$0.tree.isOver && $0.tree.openOrders > 0 } }

    /// `onGiveUp` is called on the command's thread if it is a server that has ended after a disk error.
    init(
        _ role: Role,
        in setting: Setting,
        onGiveUp: @escaping @Sendable () -> Void
    ) throws(Failure) {
        let plan: AgentPlan = setting.plan
        program = setting.program
        number = setting.number
        emit = setting.emit
        disk = setting.disk
        earlierDiskErrors = setting.disk.failureCount
        // Most languages flush each line to a terminal, but hold kilobytes back from a pipe.
        let output: (reading: Int32, writing: Int32)
        do {
            output = try openTerminal()
        } catch {
            throw Failure("system", "cannot open a terminal for a program's output: \(error)")
        }
        let errors: (reading: Int32, writing: Int32) = try makePipe()
        defer { for end in [output.writing, errors.writing] { close(end) } }
        let start: @Sendable () throws(Failure) -> CommandTree = { () throws(Failure) in
            try CommandTree(
                (plan.host?.commandPrefix ?? [])
                    + (role == .probe ? setting.program.probeLoop : setting.program.command),
                in: plan.workingFolder,
                environment: setting.environment,
                output: .descriptor(output.writing),
                errors: .descriptor(errors.writing)
            )
        }
        let tree: CommandTree = try plan.watchesDisk ? setting.disk.launch(start) : start()
        let lines: ProgramOutput = ProgramOutput(
            [output.reading, errors.reading],
            program: setting.number,
            of: plan,
            readsJSON: role == .program,
            launch: launch,
            runTime: setting.runTime,
            emit: setting.emit
        )
        self.role = role
        state = Mutex(State(tree: tree, output: lines))
        if role != .probe { emit(.launched(program: number)) }
        // A line's time is known only to within this interval.
        let interval: Duration = .milliseconds(role == .program && plan.timesLines ? 5 : 50)
        onThread { [self] in
            while let descriptors = state.withLock({ poll(&$0) }) {
                _ = waitReadable(descriptors, within: interval)
            }
            for end in [output.reading, errors.reading] { close(end) }
            if state.withLock({ $0.hasGivenUp }) { onGiveUp() }
        }
    }

    /// A pause does not use up the time that the program has to end.
    func setPaused(_ isPaused: Bool) {
        state.withLock { state in
            state.tree.send(isPaused ? .pause : .resume)
            if let since = state.pausedSince.take() { state.deadline? += SystemClock.now() - since }
            if isPaused { state.pausedSince = SystemClock.now() }
        }
    }

    /// Asks the program to end; it fails if it has not done so within its grace time.
    func terminate() {
        state.withLock { state in
            guard !exchange(&state.isTerminated, with: true) else { return }
            state.deadline = SystemClock.now() + .seconds(program.grace)
            state.tree.send(.terminate)
        }
    }

    /// Kills the program with its node; what it has done until now is still reported.
    func kill() {
        state.withLock { state in
            guard !state.tree.isOver else { return }
            if role == .program, !state.isTerminated, state.tree.hasLeftoverWork {
                fail(CommandTree.leftoverWork, &state)
            }
            state.isKilled = true
            state.tree.kill()
        }
    }

    /// Takes the output and the exit statuses that have arrived; returns what to wait for, unless it is over.
    private func poll(_ state: inout State) -> [Int32]? {
        let hadExited: Bool = state.tree.hasMainExited
        let failures: [String] = state.tree.takeFailures()
        if state.tree.isOver {
            state.output.finish(isInterrupted: state.isKilled)
        } else if failures.isEmpty {
            state.output.read()
        } else {
            state.output.drain()
        }
        if state.output.isReady { becomeReady(&state) }
        if let problem = state.output.problem { fail(problem, &state) }
        if let reason = failures.first {
            let prefix: String = role == .probe ? "its 'ready' command cannot start: " : ""
            fail(prefix + reason, isAtStart: isStarting(state), &state)
        }
        guard !state.tree.isOver else {
            conclude(&state)
            return nil
        }
        if role == .program, !hadExited, state.tree.hasMainExited, !state.isTerminated {
            state.deadline = SystemClock.now() + CommandTree.settlingTime
        }
        enforceDeadline(&state)
        return state.output.openDescriptors + [state.tree.descriptor]
    }

    private func isStarting(_ state: State) -> Bool {
        !state.output.hasJSON && !state.isTerminated
            && (SystemClock.now() - launch < Self.startupTime || program.saysReady)
    }

    private func enforceDeadline(_ state: inout State) {
        guard state.pausedSince == nil, !state.isKilled,
            state.deadline ?? .distantFuture < SystemClock.now()
        else { return }
        state.deadline = nil
        guard state.isTerminated || state.tree.hasLeftoverWork else { return }
        fail(
            state.isTerminated
                ? "it was killed, because it had not ended \(significant(program.grace)) s after SIGTERM; 'grace' gives it more time"
                : CommandTree.leftoverWork,
            &state
        )
        state.isKilled = true
        state.tree.kill()
    }

    private func conclude(_ state: inout State) {
        guard state.tree.isComplete else {
            return emit(.failed("the supervisor of '\(program.text.prefix(60))' was killed"))
        }
        switch role {
        case _ where state.isKilled || state.isTerminated: break
        case .probe: if !state.hasFailed { becomeReady(&state) }
        case .server: fail(Self.serverEnded, isAtStart: isStarting(state), &state)
        case .program:
            guard program.saysReady, !state.isReady else { break }
            fail(#"it ended without printing {"ready": true}"#, isAtStart: true, &state)
        }
        if state.tree.wasCutShort { emit(.programCutShort(number)) }
        if role != .probe { emit(.programEnded(number)) }
    }

    private func becomeReady(_ state: inout State) {
        guard !exchange(&state.isReady, with: true) else { return }
        emit(.programReady(number, after: (SystemClock.now() - launch).milliseconds / 1000))
    }

    /// Reports the first failure at once, so that it counts whatever happens to the node later.
    private func fail(_ reason: String, isAtStart: Bool = false, _ state: inout State) {
        guard !exchange(&state.hasFailed, with: true) else { return }
        // To stop is the right answer to a disk that cannot be trusted.
        guard role != .server || disk.failureCount == earlierDiskErrors else {
            state.hasGivenUp = true
            state.tree.kill()
            return emit(.serverGaveUp(program: number))
        }
        let failure: ProgramFailure = ProgramFailure(
            reason: reason,
            lastLines: state.output.lastLines,
            isAtStart: isAtStart
        )
        emit(.programFailed(number, failure))
    }
}
