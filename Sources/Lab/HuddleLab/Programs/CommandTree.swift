import Glibc
import Huddle
import HuddleConsole
import MeshNet
import MeshWire

/// A user's command with all its descendants, which a ``CommandSupervisor`` runs.
struct CommandTree: Sendable {
    /// How long the command's process group may outlive a command that ends by itself.
    static let settlingTime: Duration = .milliseconds(500)
    static let leftoverWork: String =
        "it left work running in the background; end a script with 'wait', or use 'exec'"

    /// Whether the supervisor has ended, and has nothing more to report.
    private(set) var isOver: Bool = false
    /// Whether the supervisor has seen the last process end, and was not killed before that.
    private(set) var isComplete: Bool = false
    /// Whether the lab's SIGTERM has killed the command, instead of letting it end with a status of its own.
    private(set) var wasCutShort: Bool = false
    /// The orders that the supervisor has yet to carry out.
    private(set) var openOrders: Int = 0
    private let supervisor: ChildProcess
    private var reports: LineReader
    /// `nil` once the command has been killed.
    private var orders: Int32?
    private var isTerminated: Bool = false
    /// The command's process group, once the process that the lab started has ended.
    private var orphanedGroup: Int32?

    init(
        _ command: [String],
        in folder: String,
        environment: [String],
        output: ProcessLaunch.Stream,
        errors: ProcessLaunch.Stream
    ) throws(Failure) {
        let input: (reading: Int32, writing: Int32) = try makePipe()
        let replies: (reading: Int32, writing: Int32) = try makePipe()
        defer { for end in [input.reading, replies.writing] { close(end) } }
        supervisor = try ProcessLaunch(
            [AgentRequest.anonymousProgram, "lab", "agent"],
            environment: environment,
            input: input.reading,
            output: output,
            errors: errors,
            passing: replies.writing
        ).start()
        orders = input.writing
        reports = LineReader(replies.reading)
        writeLine(
            AgentRequest(.command(.init(command: command, workingFolder: folder))),
            to: input.writing
        )
    }

    /// Becomes readable when ``takeFailures()`` has news.
    var descriptor: Int32 { reports.descriptor }
    var hasMainExited: Bool { orphanedGroup != nil }

    /// Whether the command has ended, and its group has not.
    ///
    /// A daemon has left that group, and may run on.
    var hasLeftoverWork: Bool { orphanedGroup.map { Glibc.kill(-$0, 0) == 0 } ?? false }

    /// Runs a command, and returns the start of its output; `nil` if it fails or takes too long.
    static func output(
        of command: [String],
        in folder: String,
        environment: [String],
        within limit: Duration
    ) throws(Failure) -> String? {
        let deadline: Instant = SystemClock.now() + limit
        let pipe: (reading: Int32, writing: Int32) = try makePipe()
        defer { for end in [pipe.reading, pipe.writing] { close(end) } }
        var tree: CommandTree = try CommandTree(
            command,
            in: folder,
            environment: environment,
            output: .descriptor(pipe.writing),
            errors: .nothing
        )
        var hasSucceeded: Bool = false
        while !tree.isOver {
            _ = waitReadable([tree.descriptor], within: .milliseconds(50))
            let hadExited: Bool = tree.hasMainExited
            if tree.takeFailures().isEmpty, !hadExited, tree.hasMainExited { hasSucceeded = true }
            if tree.hasMainExited || SystemClock.now() > deadline { tree.kill() }
        }
        guard hasSucceeded, waitReadable([pipe.reading], within: .zero)[0] else { return nil }
        return readSome(pipe.reading, limit: 256).map { String(decoding: $0, as: UTF8.self) }
    }

    static func describe(_ status: Int32) -> String {
        "exit status \(status)" + (status > 128 ? " (signal \(status - 128))" : "")
    }

    mutating func send(_ order: CommandSupervisor.Order) {
        if order == .terminate { isTerminated = true }
        guard let orders else { return }
        writeLine(order, to: orders)
        openOrders += 1
    }

    mutating func kill() {
        if let descriptor = orders.take() { close(descriptor) }
    }

    /// Describes the processes that have failed since the last call.
    mutating func takeFailures() -> [String] {
        var failures: [String] = []
        while !isOver, reports.isReady {
            switch reports.next(CommandSupervisor.Report.self) {
            case .exited(let id, let status, let isMain)?:
                if isMain {
                    orphanedGroup = id
                    wasCutShort = isTerminated && status == Signals.exitCode(SIGTERM)
                }
                guard isFailure(status, isMain: isMain) else { continue }
                failures.append(Self.describe(status) + (isMain ? "" : " of a background process"))
            case .obeyed?: openOrders -= 1
            case .finished?: isComplete = true
            case nil:
                isOver = true
                close(reports.descriptor)
                supervisor.wait()
                kill()
            }
        }
        return failures
    }

    private func isFailure(_ status: Int32, isMain: Bool) -> Bool {
        // A command may end its own helpers with these signals.
        let signals: [Int32] = isMain ? (isTerminated ? [SIGTERM] : []) : [SIGTERM, SIGPIPE]
        return status != 0 && !signals.map(Signals.exitCode).contains(status)
    }
}

/// Returns this process's environment, with some variables added, replaced or removed.
func childEnvironment(setting own: [String: String?]) -> [String] {
    wholeEnvironment().filter { own[String($0.prefix { $0 != "=" })] == nil }
        + own.compactMap { name, value in value.map { "\(name)=\($0)" } }
}
