import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshNet
import MeshWire

/// `huddle lock`: runs a command while this process holds a lock.
///
/// This is the process that the caller sees. It passes signals to a ``LockSupervisor``, and ends as the command did.
enum LockCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let grace: Duration = try invocation.duration("--kill-after") ?? .seconds(30)
        let conflictCode: Int32? = try invocation.number("--conflict-exit-code", in: 0...255)
        if let numbers = invocation.value("--supervise")?.split(separator: ",").compactMap({
            Int32($0)
        }), numbers.count == 3 {
            return try LockSupervisor.run(
                invocation.commandWords,
                channel: numbers[0],
                connection: numbers[1],
                lock: Int(numbers[2]),
                grace: grace,
                waitsForBackground: !invocation.has("--close")
            )
        }
        guard (1...Limits.keyBytes).contains(invocation.operands[0].utf8.count) else {
            throw .usage(
                "a lock's name must be 1 to \(Limits.keyBytes) bytes long",
                command: "lock"
            )
        }
        // A mistake must not show only after the wait.
        _ = try FenceList.inherited()
        // Nothing needs cleaning up during the wait.
        for number in [SIGTERM, SIGHUP] where !Signals.isIgnored(number) {
            signal(number) { _exit(Signals.exitCode($0)) }
        }
        [SIGINT, SIGTERM, SIGHUP].forEach(Signals.unblock)
        var waiter: LockWaiter = try LockWaiter(invocation)
        do {
            let (lock, client) = try waiter.acquire()
            // This copy of the connection keeps the lock if the supervisor is killed.
            defer { withExtendedLifetime(client) {} }
            return try runCommand(invocation, under: lock, connection: client.descriptor)
        } catch {
            guard let conflictCode, error.details?["isTaken"]?.flag == true else { throw error }
            return conflictCode
        }
    }

    private static func runCommand(
        _ invocation: Invocation,
        under lock: LockInfo,
        connection: Int32
    ) throws(Failure) -> Int32 {
        let (supervisor, channel) = try startSupervisor(
            invocation,
            under: lock,
            connection: connection
        )
        SignalRelay.relay(SignalRelay.controlSignals, to: channel)
        sendByte(0, to: channel)
        let outcome: LockSupervisor.Outcome? = readSome(channel, limit: 1)?.first.flatMap(
            LockSupervisor.Outcome.init
        )
        if outcome == .inBackground, let status = readSome(channel, limit: 1)?.first {
            return Int32(status)
        }
        let exit: ChildExit = supervisor.wait()
        switch outcome {
        case .finished?, .interrupted?: break
        case .lost?: throw loss("the command was ended")
        case .lostBeforeStart?: throw loss("the command was not started")
        case .inBackground?, nil: Supervisor.killDescendants()
        }
        // A shell ends its script only if its child has died of the signal. Until the command
        // runs, Ctrl-C ends the supervisor instead.
        if SignalRelay.wasInterrupted, outcome == .interrupted || exit.signal == SIGINT {
            Signals.takeDefaultAction(for: SIGINT)
        }
        return exit.status
    }

    private static func startSupervisor(
        _ invocation: Invocation,
        under lock: LockInfo,
        connection: Int32
    ) throws(Failure) -> (process: ChildProcess, channel: Int32) {
        let channel: (own: Int32, inherited: Int32) = try makeChannelToChild()
        let inherited: [Int32] = [channel.inherited, dup(connection)]
        defer { for descriptor in inherited { close(descriptor) } }
        var head: [String] = [
            "/proc/self/exe", "lock", "--supervise", "\(inherited[0]),\(inherited[1]),\(lock.lock)",
        ]
        if let grace = invocation.value("--kill-after") { head += ["--kill-after", grace] }
        if invocation.has("--close") { head.append("--close") }
        // A process that ignores SIGCHLD gets no exit status.
        signal(SIGCHLD, SIG_DFL)
        // The command's processes must not escape if the supervisor is killed.
        ProcessTree.adoptOrphans()
        let launch: ProcessLaunch = ProcessLaunch(
            attached: (head + ["supervisor", "--"]).map { Array($0.utf8) }
                + invocation.commandWords,
            environment: try environment(under: lock)
        )
        return (try launch.start(), channel.own)
    }

    /// This process's environment, with the lock's token, and its fence added to those of enclosing locks.
    private static func environment(under lock: LockInfo) throws(Failure) -> [[UInt8]] {
        var fences: FenceList = try FenceList.inherited()
        try fences.add(lock.fence, from: Fence.variable)
        var entries: [[UInt8]] = rawEnvironment()
        for (name, value) in [
            ("HUDDLE_LOCK_TOKEN", String(lock.token)), (Fence.variable, fences.text ?? ""),
        ] {
            entries.removeAll { $0.starts(with: "\(name)=".utf8) }
            entries.append(Array("\(name)=\(value)".utf8))
        }
        return entries
    }

    private static func loss(_ consequence: String) -> Failure {
        Failure(
            "lockLost",
            "the lock was lost, so \(consequence)",
            hint:
                "the node has stopped, or was cut off from the room's primary side; see 'huddle status'",
            exit: ExitCode.unreachable
        )
    }
}

extension Invocation {
    /// The operands after the first, as they were given even if they are not UTF-8.
    fileprivate var commandWords: [[UInt8]] {
        let raw: [[UInt8]] = rawArguments().suffix(operands.count - 1)
        let isSame: Bool =
            raw.map { String(decoding: $0, as: UTF8.self) } == Array(operands.dropFirst())
        return isSame ? raw : operands.dropFirst().map { Array($0.utf8) }
    }
}
