import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshStore
import MeshWire

/// Where the node's control socket is, and whether a node listens there.
enum ControlSocketPath {
    /// The path that an invocation speaks of: `--socket`, `HUDDLE_SOCKET`, or the user's own.
    static func path(_ invocation: Invocation) throws(Failure) -> String {
        if let path = invocation.value("--socket") ?? environment("HUDDLE_SOCKET") { return path }
        return try places().controlSocket
    }

    /// The places of this user.
    static func places() throws(Failure) -> Places {
        guard let places = Places.ofUser else {
            throw Failure(
                "noHome",
                "cannot locate your home directory: HOME is not set, and this account has none",
                hint: "set HUDDLE_HOME to a folder for the node's files",
                exit: ExitCode.unsupported
            )
        }
        return places
    }

    /// Whether somebody answers at the user's own socket.
    static var isServed: Bool {
        guard let path = environment("HUDDLE_SOCKET") ?? Places.ofUser?.controlSocket else {
            return false
        }
        // Why nobody answers does not matter here: the first steps are shown then.
        return (try? ControlClient(path: path)) != nil
    }
}

extension Invocation {
    /// A connection to the node that this invocation speaks of.
    func connect() throws(Failure) -> ControlClient {
        let path: String = try ControlSocketPath.path(self)
        do {
            return try ControlClient(path: path, checkInterruption: Signals.check)
        } catch {
            guard error.code == "notRunning", let places = Places.ofUser,
                path == places.controlSocket
            else { throw error }
            guard let process = InstanceLock.holder(keyFile: places.keyFile) else { throw error }
            // A node restores its socket within a second, if the runtime folder exists.
            for _ in 0..<15 {
                usleep(100_000)
                if let client = try? ControlClient(path: path, checkInterruption: Signals.check) {
                    return client
                }
            }
            throw Failure(
                "notRunning",
                "the node runs as process \(process), but there is no control socket at \(path)",
                hint:
                    "if the runtime folder was deleted, create it again; otherwise run 'kill \(process)'",
                exit: ExitCode.unreachable,
                details: ["pid": .integer(Int64(process))]
            )
        }
    }

    /// Sends one request to the node.
    func ask(
        _ request: Request,
        within timeout: Duration = .seconds(15)
    ) throws(Failure) -> ControlReply {
        try connect().ask(request, within: timeout)
    }

    /// Prints a reply: unchanged under `--json`, otherwise as `text` formats it.
    func show<Body: Decodable>(_ reply: ControlReply, _ text: (Body) -> String) throws(Failure) {
        Terminal.print(wantsJSON ? reply.json : text(try reply.decode()))
    }

    /// Sends one request, prints the response and returns the exit code.
    func run<Body: Decodable>(_ request: Request, _ text: (Body) -> String) throws(Failure) -> Int32
    {
        let reply: ControlReply = try ask(request)
        // Nothing is left to clean up, and a full pipe may block the output for ever.
        Signals.release()
        try show(reply, text)
        return ExitCode.success
    }
}

extension String? {
    /// The text, made safe for a terminal; `-` if there is none.
    var shown: String { self?.printable ?? "-" }
}
