import Glibc
import Huddle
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

    /// Becomes readable when ``poll()`` may have news.
    let descriptor: Int32

    private let id: Int32
    private let group: Int32 = getpgrp()
    private let witness: Int32
    private let grace: Duration
    /// The last signal that asked the command to stop.
    private var stopRequest: (signal: Int32, reachedGroup: Bool)?
    private var owesContinue: Bool = false
    private var exit: ChildExit?
    private var killTime: Instant?

    /// `grace` is the time that descendants get after the command has ended on request.
    init(_ words: [[UInt8]], grace: Duration) throws(Failure) {
        let wakeup: (own: Int32, inherited: Int32) = try makeChannelToChild()
        let channel: (own: Int32, inherited: Int32) = try makeChannelToChild()
        for end in [wakeup.inherited, channel.inherited] { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        defer { close(channel.inherited) }
        SignalRelay.relay([SIGCHLD], to: wakeup.inherited)
        // A service manager signals every process. The command would inherit SIG_IGN, but not a handler.
        for number in SignalRelay.controlSignals where !Signals.isIgnored(number) {
            signal(number) { _ in }
        }
        self.grace = grace
        descriptor = wakeup.own
        witness = channel.own
        id = AttachedChild.start(words, witness: channel.inherited)
        guard id > 0 else {
            let name: String = String(decoding: words[0], as: UTF8.self)
            throw Failure(
                "command",
                "cannot run '\(name)': \(systemMessage(-id))",
                exit: id == -ENOENT ? 127 : 126
            )
        }
    }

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
        let ownGroup: Int32 = getpgid(id)
        guard !reachedGroup || ownGroup != group || isOwed else { return }
        kill(reachedGroup && ownGroup == id ? -id : id, number)
        if number == SIGTSTP { owesContinue = true }
    }

    /// Asks all processes to end, and kills those that are left after `grace`.
    mutating func terminate(within grace: Duration) {
        let isFirst: Bool = killTime == nil
        killTime = min(killTime ?? .distantFuture, SystemClock.now() + grace)
        guard isFirst else { return }
        // A second signal would cut short the cleanup of those that have had one with the command.
        let shared: Int32? =
            exit != nil && stopRequest?.reachedGroup == true ? stopRequest?.signal : nil
        Descendants().send(SIGTERM) { entry in
            shared.map { $0 != SIGHUP && entry.group == group && !entry.ignores($0) } ?? false
        }
        Descendants().send(SIGCONT)
    }

    /// Returns the command's status once no process is left that must end; call it regularly.
    mutating func poll() -> Int32? {
        if waitReadable([descriptor], within: .zero)[0] { _ = readSome(descriptor) }
        while let child = waitForChild(-1, options: WNOHANG) {
            if child.id == id, exit == nil { didExit(child) }
        }
        guard let killTime, hasChildren() else { return exit?.status }
        if SystemClock.now() >= killTime { Descendants().send(SIGKILL) }
        return nil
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
        let deadline: Instant = SystemClock.now() + (killTime == nil ? .milliseconds(200) : .zero)
        while SystemClock.now() < deadline {
            guard waitReadable([witness], within: .milliseconds(50))[0] else { continue }
            return readSome(witness)?.last == UInt8(number) + 128
        }
        return false
    }
}
