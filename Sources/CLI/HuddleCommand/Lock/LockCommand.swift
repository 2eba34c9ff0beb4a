import Glibc
import Huddle
import HuddleConsole
import HuddleControl
import MeshNet
import MeshWire

/// `huddle lock`: runs a command while this process holds a lock.
struct LockCommand {
    private static let checkInterval: Duration = .milliseconds(500)

    private let client: ControlClient
    private let lock: LockInfo
    /// The end of the lease by this process's clock, so that a node that hangs cannot prolong it.
    private var leaseEnd: Instant = .distantPast
    /// When the last check was sent, and whether its answer is still to come.
    private var check: (sentAt: Instant, isPending: Bool) = (.distantPast, false)

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let words: [[UInt8]] = invocation.commandWords
        if let descriptors = invocation.value("--supervise")?.split(separator: ",").compactMap({
            Int32($0)
        }), descriptors.count == 2 {
            return try LockSupervisor.run(
                words,
                channel: descriptors[0],
                connection: descriptors[1]
            )
        }
        guard (1...Limits.keyBytes).contains(invocation.operands[0].utf8.count) else {
            throw .usage(
                "a lock's name must be 1 to \(Limits.keyBytes) bytes long",
                command: "lock"
            )
        }
        var command: LockCommand = try LockCommand(invocation)
        let status: Int32 = try command.supervise(words)
        // Closing would release the lock too, but a node that is stopped next should have passed it on.
        _ = try? command.client.ask(
            .releaseLock(lock: command.lock.lock),
            within: .milliseconds(1500)
        )
        return status
    }

    private init(_ invocation: Invocation) throws(Failure) {
        let timeout: Duration? = try invocation.duration("--timeout")
        client = try invocation.connect()
        lock = try Self.acquire(invocation, timeout: timeout, on: client)
        let sentAt: Instant = SystemClock.now()
        let info: LockInfo = try client.ask(.checkLock(lock: lock.lock)).decode()
        leaseEnd = sentAt + .milliseconds(info.validMilliseconds)
    }

    private static func acquire(
        _ invocation: Invocation,
        timeout: Duration?,
        on client: ControlClient
    ) throws(Failure) -> LockInfo {
        _ = try client.send(
            .acquireLock(
                name: invocation.operands[0],
                session: invocation.value("--session"),
                timeoutMilliseconds: timeout.map { Int($0.milliseconds) }
            )
        )
        let deadline: Instant = timeout.map { SystemClock.now() + $0 } ?? .distantFuture
        var notice: String?
        while true {
            if let reply = try client.nextEvent(within: .seconds(1)) { return try reply.decode() }
            let reason: String? = try reasonToWait(
                invocation,
                isOverdue: SystemClock.now() > deadline
            )
            if let reason, exchange(&notice, with: reason) != reason {
                Terminal.log("huddle: \(reason)")
            }
        }
    }

    /// Describes the wait; throws if the node does not answer although the timeout has passed.
    private static func reasonToWait(
        _ invocation: Invocation,
        isOverdue: Bool
    ) throws(Failure) -> String? {
        let status: Status
        do {
            status = try invocation.ask(.status, within: .seconds(2)).decode()
        } catch {
            guard error.code == "stopped" || isOverdue else { return nil }
            throw error
        }
        guard status.room?.isPrimary == true else {
            return
                "waiting for the room's primary side; if its members are gone for good, run 'huddle adopt'"
        }
        return isatty(2) == 1 ? "waiting for the lock '\(invocation.operands[0].printable)'" : nil
    }

    /// Runs the command below a ``LockSupervisor``, and returns its status.
    private mutating func supervise(_ words: [[UInt8]]) throws(Failure) -> Int32 {
        guard SystemClock.now() < leaseEnd else { throw Self.loss("the command was not started") }
        let channel: Int32 = try startSupervisor(words)
        var isLost: Bool = false
        while !waitReadable(
            [channel] + (isLost ? [] : [client.descriptor]),
            within: .milliseconds(100)
        )[0] {
            do throws(Failure) {
                try Signals.check()
                if isLost { continue }
                if try renewLease(), SystemClock.now() < leaseEnd { continue }
            } catch {
                if error.code == "stopped" {
                    Self.pass(signal: error.exit - Signals.exitCode(0), to: channel)
                    continue
                }
            }
            isLost = true
            writeAll([LockSupervisor.lockLost], to: channel)
        }
        let status: Int32 = waitForChild()?.status ?? ExitCode.failure
        // The supervisor may have been killed itself.
        if status == Signals.exitCode(SIGKILL) { Descendants.end(grace: .zero) }
        guard !isLost else { throw Self.loss("the command was ended") }
        return status
    }

    /// Returns this end of the channel to the supervisor, which closes when that ends.
    private func startSupervisor(_ words: [[UInt8]]) throws(Failure) -> Int32 {
        let channel: (own: Int32, inherited: Int32) = try makeChannelToChild()
        let inherited: [Int32] = [channel.inherited, dup(client.descriptor)]
        defer { for descriptor in inherited { close(descriptor) } }
        let head: [String] = [
            "/proc/self/exe", "lock", "--supervise", "\(inherited[0]),\(inherited[1])",
            "supervisor", "--",
        ]
        let child: Int32 = Descendants.start(
            head.map { Array($0.utf8) } + words,
            variables: ["HUDDLE_LOCK_TOKEN": String(lock.token)],
            deathSignal: 0
        )
        guard child > 0 else {
            throw Failure("system", "cannot start a process: \(systemMessage(-child))")
        }
        return channel.own
    }

    /// Takes the node's lines and asks for the lease when that is due; returns `false` if the lock is lost.
    private mutating func renewLease() throws(Failure) -> Bool {
        while let line = try client.nextEvent(within: .zero) {
            guard line.header.event == nil else { return false }
            let info: LockInfo = try line.decode()
            (leaseEnd, check.isPending) = (
                check.sentAt + .milliseconds(info.validMilliseconds), false
            )
        }
        if !check.isPending, SystemClock.now() >= check.sentAt + Self.checkInterval {
            check = (SystemClock.now(), true)
            _ = try client.send(.checkLock(lock: lock.lock))
        }
        return true
    }

    private static func pass(signal number: Int32, to channel: Int32) {
        // A terminal has sent its interrupt to the command already.
        let isShared: Bool = number == SIGINT && (0...2).contains { tcgetpgrp($0) == getpgrp() }
        writeAll([isShared ? 0 : UInt8(number)], to: channel)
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
