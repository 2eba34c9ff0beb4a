import Foundation
import Glibc
import Huddle
package import HuddleClient
package import HuddleConsole
package import HuddleControl
import MeshNet
import MeshWire

/// One node of the demo: a real process of this same program, with a home of its own.
package final class DemoNode {
    /// What the others see.
    let name: String
    private let folder: String
    private let command: String
    private var process: ChildProcess?
    private var connection: ControlClient?
    private let readiness: Int32
    /// The UDP port, once it is ready.
    package private(set) var port: UInt16 = 0

    /// Starts the process below `folder`; ``awaitReady(within:)`` waits for it.
    ///
    /// It is part of what `command` does, and goes back to its room if `resumes`.
    init(
        name: String,
        below parent: String,
        fault: String,
        command: String = "demo",
        resumes: Bool = false
    ) throws(Failure) {
        self.name = name
        self.command = command
        folder = "\(parent)/\(name)"
        makeDirectories("\(folder)/run/huddle")
        let (reading, writing) = try makePipe()
        readiness = reading
        defer { close(writing) }
        var arguments = ["up", "--name", name, "--loopback"]
        if !resumes { arguments.append("--no-room") }
        if !fault.isEmpty { arguments += ["--fault", fault] }
        arguments += ["--ready-descriptor", "3", "--parent", "\(getpid())"]
        process = try ProcessLaunch(
            [executable] + arguments,
            environment: Self.environment(below: folder),
            errors: .file("\(folder)/log"),
            passing: writing
        ).start()
    }

    deinit {
        close(readiness)
    }

    /// What a process finds in its environment that has a home of its own.
    package static func environment(below folder: String) -> [String] {
        let own = ["HOME", "NO_COLOR", "HUDDLE_", "XDG_"]
        let inherited = wholeEnvironment().filter { entry in !own.contains { entry.hasPrefix($0) } }
        let homes = ["DATA": "data", "STATE": "state", "CACHE": "cache", "CONFIG": "config"]
        return inherited + homes.map { "XDG_\($0)_HOME=\(folder)/\($1)" }
            + ["XDG_RUNTIME_DIR=\(folder)/run", "HOME=\(folder)", "NO_COLOR=1"]
    }

    /// Waits until the node serves its control socket.
    func awaitReady(within timeout: Duration) throws(Failure) {
        let deadline = SystemClock.now() + timeout
        var line: [UInt8] = []
        while !line.contains(UInt8(ascii: "\n")) {
            try Signals.check()
            guard SystemClock.now() < deadline else {
                throw Failure(
                    command,
                    "\(name) was not ready within \(timeout.components.seconds) s"
                )
            }
            guard waitReadable([readiness], within: .milliseconds(50))[0] else { continue }
            guard let bytes = readSome(readiness), !bytes.isEmpty else {
                throw Failure(command, "\(name)'s process exited: \(lastLogLine)")
            }
            line += bytes
        }
        struct Greeting: Decodable { let port: UInt16 }
        port = try ControlReply(line).decode(Greeting.self).port
        connection = try ControlClient(
            path: "\(folder)/run/huddle/node.sock",
            checkInterruption: Signals.check
        )
    }

    /// The connection to the node's control socket.
    var control: ControlClient {
        get throws(Failure) {
            guard let connection else { throw Failure(command, "\(name) is not running") }
            return connection
        }
    }

    /// Asks the node once.
    @discardableResult
    package func ask(
        _ request: Request,
        within timeout: Duration = .seconds(15)
    ) throws(Failure) -> ControlReply {
        let client: ControlClient = try control
        do {
            return try client.ask(request, within: timeout)
        } catch {
            var failure = error
            if failure.code != "stopped" { failure.message = "\(name): \(error.message)" }
            throw failure
        }
    }

    /// Reads one of the room's shared values.
    func value(_ key: String) throws(Failure) -> String? {
        try ask(.getValue(key: key)).decode(ValueInfo.self).value
    }

    /// Ends the process as a crash does, without waiting until it is gone.
    package func kill() {
        process?.signalGroup(SIGKILL)
        connection = nil
    }

    /// Stops the process without closing its sockets.
    package func freeze() { process?.signalGroup(SIGSTOP) }

    /// Ends the process as a crash does, and waits until it is gone.
    func crash() {
        kill()
        reap(within: .seconds(2))
    }

    /// Asks the process to end.
    func askToEnd() {
        connection = nil
        process?.signal(SIGTERM)
    }

    /// Waits for the process's end, and ends it by force if it takes longer.
    func reap(within timeout: Duration) {
        guard let process else { return }
        if process.wait(within: timeout) == nil { process.signalGroup(SIGKILL) }
        process.wait()
        self.process = nil
    }

    private var lastLogLine: String {
        // Without a log the error says less, which is all there is.
        let text = (try? String(contentsOfFile: "\(folder)/log", encoding: .utf8)) ?? ""
        return text.split(separator: "\n").last.map(String.init) ?? "its log is empty"
    }
}
