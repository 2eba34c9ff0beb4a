import Foundation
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
    ) throws(PlayerError) -> (process: OwnedProcess, connection: UnixConnection) {
        var arguments = options.arguments(descriptor: OwnedProcess.childDescriptor)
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
    ) throws(PlayerError) -> (process: OwnedProcess, connection: UnixConnection) {
        guard let path = find(program, environment["PATH"]) else {
            throw .playerNotFound(program: program)
        }
        do {
            return try OwnedProcess.start(
                path: path,
                arguments: arguments,
                environment: environment.map { "\($0.key)=\($0.value)" },
                prints: prints
            )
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

    /// The version of a player that ended before it said a word, as it prints it; waits for up to 2 s.
    ///
    /// One from before 0.33 does not know the option by which we speak to it.
    static func version(_ options: PlayerOptions, _ environment: [String: String]) -> MPVVersion? {
        // A player that cannot even say this has no version that matters.
        guard
            let (process, connection) = try? start(
                options.program,
                ["--no-config", "--version"],
                environment,
                prints: true
            )
        else { return nil }
        let deadline = SystemClock.now() + .seconds(2)
        var text: [UInt8] = []
        while SystemClock.now() < deadline, text.count < 1 << 16 {
            _ = waitReadable([connection.descriptor], until: deadline)
            let (bytes, isClosed) = connection.receiveBytes()
            text += bytes
            if isClosed { break }
        }
        process.signal(.kill)
        while !process.reap() { _ = waitReadable([], until: SystemClock.now() + .milliseconds(1)) }
        return MPVVersion(String(decoding: text, as: UTF8.self))
    }
}
