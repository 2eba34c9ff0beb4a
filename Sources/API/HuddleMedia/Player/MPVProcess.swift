import Foundation
import Huddle
import MeshNet
import MeshWire

/// How mpv is found, started and ended.
enum MPVProcess {
    /// The program's name, and that of Debian's package.
    static let program = "mpv"

    /// Starts a player that waits for commands; on the thread of the loop that watches it.
    ///
    /// - Throws: ``PlayerError/playerNotFound(program:)`` or ``PlayerError/system(_:)``.
    static func start(
        _ options: PlayerOptions,
        environment: [String: String]
    ) throws(PlayerError) -> (process: ChildProcess, connection: UnixConnection) {
        var arguments =
            options.arguments + ["--input-ipc-client=fd://\(ProcessLaunch.passedDescriptor)"]
        var environment: [String: String] = environment
        // A shared film is served on loopback, and its token must not reach a proxy.
        environment["no_proxy"] = "127.0.0.1," + (environment["no_proxy"] ?? "")
        // GnuTLS, which Debian's mpv uses, does not read this variable itself.
        if let file = environment["SSL_CERT_FILE"], !file.isEmpty {
            arguments.append("--tls-ca-file=\(file)")
        }
        return try start(
            options.program,
            arguments,
            environment
        )
    }

    private static func start(
        _ program: String,
        _ arguments: [String],
        _ environment: [String: String],
        prints: Bool = false
    ) throws(PlayerError) -> (process: ChildProcess, connection: UnixConnection) {
        guard let path = find(program, environment["PATH"]) else {
            throw .playerNotFound(program: program)
        }
        do {
            let (own, other) = try UnixConnection.makePair()
            defer { withExtendedLifetime(other) {} }
            let output: ProcessLaunch.Stream = prints ? .descriptor(other.descriptor) : .nothing
            let launch: ProcessLaunch = ProcessLaunch(
                [path] + arguments,
                environment: environment.map { "\($0.key)=\($0.value)" },
                output: output,
                errors: output,
                passing: other.descriptor,
                endsWithThread: true
            )
            return (try ChildProcess(launch), own)
        } catch {
            throw error.isMissing ? .playerNotFound(program: program) : .system("\(error)")
        }
    }

    static func check(_ program: String) throws(PlayerError) {
        let path = ProcessInfo.processInfo.environment["PATH"]
        guard find(program, path) != nil else { throw .playerNotFound(program: program) }
    }

    private static func find(_ program: String, _ path: String?) -> String? {
        let path = path ?? "/usr/bin:/bin"
        let places = program.contains("/") ? [""] : path.split(separator: ":").map { "\($0)/" }
        return places.map { $0 + program }.first {
            FileManager.default.isExecutableFile(atPath: $0)
        }
    }

    /// Runs a player that has ended before its first reply once more, to read why; waits for up to 2 s.
    static func diagnose(_ options: PlayerOptions, _ environment: [String: String]) -> PlayerError {
        let banner: String = output(options, options.leadingArguments + ["--version"], environment)
        if let version = MPVVersion(banner), version.isTooOld {
            return .playerTooOld(version: version.text)
        }
        let verbose: [String] = options.arguments.filter { $0 != "--terminal=no" }
        let lines: [Substring] = output(options, verbose + ["--msg-level=all=error"], environment)
            .split(separator: "\n")
        return .playerDied(
            reason: SafeText.clean(lines.prefix(2).joined(separator: " "), toBytes: 400)
        )
    }

    private static func output(
        _ options: PlayerOptions,
        _ arguments: [String],
        _ environment: [String: String]
    ) -> String {
        guard
            let (process, connection) = try? start(
                options.program,
                arguments,
                environment,
                prints: true
            )
        else { return "" }
        let deadline = SystemClock.now() + .seconds(2)
        var text: [UInt8] = []
        while SystemClock.now() < deadline, text.count < 1 << 16 {
            _ = waitReadable([connection.descriptor], until: deadline)
            let (bytes, isClosed) = connection.receiveBytes()
            text += bytes
            if isClosed { break }
        }
        process.signal(SIGKILL)
        process.wait()
        return String(decoding: text, as: UTF8.self)
    }
}
