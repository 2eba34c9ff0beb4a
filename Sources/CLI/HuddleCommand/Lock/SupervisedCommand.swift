import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import MeshNet
import MeshWire

/// A command and all its descendants, seen from a process that has left their process group.
///
/// The command stays in the caller's group, so the terminal and its job control work as usual. A signal to that
/// group must not be passed on a second time; a *witness* process in the group tells which ones were.
struct SupervisedCommand {
    /// The time between SIGTERM and SIGKILL when nobody has asked for an orderly stop.
    static let shortGrace: Duration = .seconds(1)
    private static let stopSignals: [Int32] = [SIGTERM, SIGINT, SIGQUIT, SIGHUP]

    private var supervisor: Supervisor
    private let group: Int32 = getpgrp()
    private let witness: Int32
    private let grace: Duration
    /// The last signal that asked the command to stop.
    private var stopRequest: (signal: Int32, reachedGroup: Bool)?
    private var owesContinue: Bool = false
    private var exit: ChildExit?

    /// `grace` is the time that descendants get after the command has ended on request.
    init(_ words: [[UInt8]], grace: Duration) throws(Failure) {
        let channel: (own: Int32, inherited: Int32) = try makeChannelToChild()
        _ = fcntl(channel.inherited, F_SETFD, FD_CLOEXEC)
        defer { close(channel.inherited) }
        // A service manager signals every process. The command would inherit SIG_IGN, but not a handler.
        for number in SignalRelay.controlSignals where !Signals.isIgnored(number) {
            signal(number) { _ in }
        }
        self.grace = grace
        witness = channel.own
        let launch: ProcessLaunch = ProcessLaunch(
            attached: words,
            environment: rawEnvironment(),
            witness: channel.inherited
        )
        supervisor = try Supervisor(launch) { error in
            Failure(
                "command",
                "cannot run '\(launch.program)': \(systemMessage(error.code))",
                exit: error.isMissing ? 127 : 126
            )
        }
    }

    /// Becomes readable when ``poll()`` may have news.
    var descriptor: Int32 { supervisor.descriptor }

    /// Whether any process is left that ``poll()`` has not reaped.
    var hasProcesses: Bool { supervisor.hasProcesses }

    /// Whether the command has died of SIGINT.
    var wasInterrupted: Bool { exit?.signal == SIGINT }

    /// Passes on a signal that was meant for the command, unless it has got it too.
    mutating func forward(_ number: Int32) {
        guard exit == nil else { return }
        var reachedGroup: Bool = hasWitnessed(number)
        if !reachedGroup {
            // systemd and timeout(1) signal the main process first, and then the others.
            usleep(20_000)
            reachedGroup = hasWitnessed(number)
        }
        if Self.stopSignals.contains(number) { stopRequest = (number, reachedGroup) }
        // The group's SIGCONT may have come before a SIGTSTP that was passed on.
        let isOwed: Bool = number == SIGCONT && exchange(&owesContinue, with: false)
        let id: Int32 = supervisor.commandID
        let ownGroup: Int32 = getpgid(id)
        guard !reachedGroup || ownGroup != group || isOwed else { return }
        kill(reachedGroup && ownGroup == id ? -id : id, number)
        if number == SIGTSTP { owesContinue = true }
    }

    /// Asks all processes to end, and kills those that are left after `grace`.
    mutating func terminate(within grace: Duration) {
        let isFirst: Bool = !supervisor.isEnding
        supervisor.kill(after: grace)
        guard isFirst else { return }
        if exit != nil, let stopRequest, stopRequest.reachedGroup, stopRequest.signal != SIGHUP {
            supervisor.terminate(received: (stopRequest.signal, group))
        } else {
            supervisor.terminate()
        }
    }

    /// Returns the command's status once no process is left that must end; call it regularly.
    mutating func poll() -> Int32? {
        while let child = supervisor.nextExit() {
            if child.id == supervisor.commandID, exit == nil { didExit(child) }
        }
        return supervisor.isEnding && supervisor.hasProcesses ? nil : exit?.status
    }

    private mutating func didExit(_ child: ChildExit) {
        exit = child
        if let number = Self.stopSignals.first(where: hasWitnessed) { stopRequest = (number, true) }
        // An orphan would stay a zombie in a container without an init process.
        shutdown(witness, Int32(SHUT_WR))
        if waitReadable([witness], within: .milliseconds(100))[0] {
            _ = waitReadable([descriptor], within: .milliseconds(20))
        }
        // A shell that wraps the real command reports its death as an exit status.
        let reported: Int32? = (1...SIGSYS).first { Signals.exitCode($0) == child.status }
        if let signal = child.signal ?? reported ?? stopRequest?.signal {
            terminate(
                within: Self.stopSignals.contains(signal) ? grace : min(grace, Self.shortGrace)
            )
        }
    }

    /// Returns whether the group has got a signal since the last such question; a stopped witness says nothing.
    private func hasWitnessed(_ number: Int32) -> Bool {
        while waitReadable([witness], within: .zero)[0], readSome(witness)?.isEmpty == false {}
        sendByte(UInt8(number), to: witness)
        let timeout: Duration = supervisor.isEnding ? .zero : .milliseconds(200)
        let deadline: Instant = SystemClock.now() + timeout
        while SystemClock.now() < deadline {
            guard waitReadable([witness], within: .milliseconds(50))[0] else { continue }
            return readSome(witness)?.last == UInt8(number) + 128
        }
        return false
    }
}
