import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshNet

/// `huddle up --detach`: starts the node as a process of its own and waits until it is ready.
enum Detached {
    static func start(_ invocation: Invocation) throws(Failure) -> Int32 {
        let arguments =
            ["up", "--ready-descriptor", "3"] + invocation.words(except: ["--detach", "--json"])
        let places = try ControlSocketPath.places()
        makeDirectories(places.state)
        if let reason = whyNotWritable(places.state) {
            throw Failure(
                "file",
                "cannot create the node's log in \(places.state): \(reason)",
                exit: ExitCode.usage
            )
        }
        let (reading, writing) = try makePipe()
        defer { close(reading) }
        let child: ChildProcess
        do {
            child = try ProcessLaunch(
                [executable] + arguments,
                environment: wholeEnvironment(),
                errors: .file(places.log),
                passing: writing,
                newSession: true
            ).start()
        } catch {
            close(writing)
            throw error
        }
        close(writing)
        let waitsForInviter: Bool = invocation.has("--resume") && invocation.has("--join-file")
        if waitsForInviter { try waitForInviter(of: child, on: reading, log: places.log) }
        return try wait(for: child, on: reading, in: places, asJSON: invocation.wantsJSON)
    }

    /// Returns when the node has an answer, however long that takes; a signal stops the node too.
    private static func waitForInviter(
        of child: ChildProcess,
        on descriptor: Int32,
        log: String
    ) throws(Failure) {
        var rounds: Int = 0
        while !waitReadable([descriptor], within: .milliseconds(200))[0] {
            do {
                try Signals.check()
            } catch {
                child.signal(SIGTERM)
                _ = waitForExit(child)
                throw error
            }
            rounds += 1
            if rounds == 60 {
                Terminal.log("waiting for the inviter; \(log.printable) has the reason")
            }
        }
    }

    private static func wait(
        for child: ChildProcess,
        on descriptor: Int32,
        in places: Places,
        asJSON: Bool
    ) throws(Failure) -> Int32 {
        let line = readLine(descriptor, within: .seconds(60), socket: places.controlSocket)
        guard let line, let answer = try? ControlReply(line) else {
            child.signal(SIGTERM)
            throw Failure(
                "notReady",
                "the node failed to start",
                hint: "see the log at \(places.log)"
            )
        }
        if var failure = answer.header.error {
            // A node that was stopped on request exits with 0, although it has not started.
            failure.exit = max(waitForExit(child) ?? failure.exit, ExitCode.failure)
            throw failure
        }
        Terminal.print(
            asJSON ? answer.json : try answer.decode(Greeting.self).text(isForeground: false)
        )
        let status: Status? = try? ControlClient(path: places.controlSocket).ask(.status).decode()
        if let transfer = status?.room?.transfer {
            Terminal.log("\(transfer.text.printable); 'huddle status' shows the progress")
        }
        return ExitCode.success
    }

    private static func waitForExit(_ child: ChildProcess) -> Int32? {
        child.wait(within: .seconds(2))?.status
    }

    /// The line that the child writes; `nil` at its end, on a signal, or after the time without a transfer.
    private static func readLine(
        _ descriptor: Int32,
        within timeout: Duration,
        socket: String
    ) -> [UInt8]? {
        var reporter: TransferReporter = TransferReporter()
        var deadline = ContinuousClock.now + timeout
        var line: [UInt8] = []
        while ContinuousClock.now < deadline {
            if Signals.take() != nil { return nil }
            guard waitReadable([descriptor], within: .milliseconds(250))[0] else {
                if reporter.poll(socket) { deadline = .now + timeout }
                continue
            }
            guard let bytes = readSome(descriptor), !bytes.isEmpty else { return nil }
            line += bytes
            if let end = line.firstIndex(of: UInt8(ascii: "\n")) { return Array(line[..<end]) }
        }
        return nil
    }
}

/// The descriptor on which a detached node says that it is ready, or why not.
struct Readiness {
    let descriptor: Int32

    init?(_ invocation: Invocation) throws(Failure) {
        let number: Int32? = try invocation.number("--ready-descriptor", in: 3...1023)
        guard let number else { return nil }
        descriptor = number
    }

    /// Writes one line and closes the descriptor.
    func tell(_ json: JSON) {
        writeAll((json.description + "\n").utf8, to: descriptor)
        close(descriptor)
    }
}
