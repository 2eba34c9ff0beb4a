import CLinux

/// A program, and how a ``ChildProcess`` starts it.
package struct ProcessLaunch: Sendable {
    /// Where one of the child's standard streams goes.
    package enum Stream: Sendable {
        /// To `/dev/null`.
        case nothing
        /// To the end of a file, which is created with mode 0600.
        case file(String)
        /// To a descriptor of this process.
        case descriptor(Int32)
    }

    /// The child's number for the descriptor that is passed to it.
    package static let passedDescriptor: Int32 = 3

    private let command: [[UInt8]]
    private let environment: [[UInt8]]
    private var output: Stream = .nothing
    private var errors: Stream = .nothing
    private var settings: linux_launch = linux_launch(
        is_attached: false,
        has_own_session: false,
        input: -1,
        output: -1,
        errors: -1,
        passing: -1,
        death_signal: 0,
        witness: -1
    )

    /// Describes a child in a process group of its own, which the terminal's signals do not reach.
    ///
    /// It inherits no other descriptors than those named here.
    ///
    /// - Parameters:
    ///   - command: The program, which is looked up in this process's `PATH`, and its arguments.
    ///   - environment: All its variables, as `NAME=value`.
    ///   - input: Its standard input, instead of `/dev/null`.
    ///   - output: Its standard output.
    ///   - errors: Its standard error.
    ///   - passing: Becomes its ``passedDescriptor``.
    ///   - newSession: Whether it also loses the controlling terminal.
    ///   - endsWithThread: Whether it gets SIGTERM when the thread that starts it ends.
    package init(
        _ command: [String],
        environment: [String],
        input: Int32? = nil,
        output: Stream = .nothing,
        errors: Stream = .nothing,
        passing: Int32? = nil,
        newSession: Bool = false,
        endsWithThread: Bool = false
    ) {
        precondition(!command.isEmpty)
        self.command = command.map { Array($0.utf8) }
        self.environment = environment.map { Array($0.utf8) }
        self.output = output
        self.errors = errors
        settings.input = input ?? -1
        settings.passing = passing ?? -1
        settings.has_own_session = newSession
        settings.death_signal = endsWithThread ? SignalNumber.terminate : 0
    }

    /// Describes a child that keeps this process's group, descriptors and ignored signals.
    ///
    /// Its words need not be UTF-8. With `witness`, this process leaves its session to supervise the
    /// child, which is killed when the starting thread ends; `linux_launch` has the details.
    package init(attached command: [[UInt8]], environment: [[UInt8]], witness: Int32? = nil) {
        precondition(!command.isEmpty)
        self.command = command
        self.environment = environment
        settings.is_attached = true
        settings.witness = witness ?? -1
        settings.death_signal = witness == nil ? 0 : SignalNumber.kill
    }

    /// The program's name, for messages.
    package var program: String { String(decoding: command[0], as: UTF8.self) }

    /// Creates the process, and returns its ID once the program runs.
    func spawn() throws(SystemError) -> Int32 {
        var files: [Int32] = []
        defer { for file in files { _ = linux_close(file) } }
        var settings: linux_launch = settings
        settings.output = try Self.descriptor(for: output, opened: &files)
        settings.errors = try Self.descriptor(for: errors, opened: &files)
        let id: Int32 = MeshNet.spawn(
            settings,
            arguments: Self.joined(command),
            environment: Self.joined(environment)
        )
        return try checked("execve", id)
    }

    /// Replaces this process with the program; returns only if that fails.
    package func replaceThisProcess() -> SystemError {
        assert(settings.is_attached)
        let code: Int32 = execute(Self.joined(command), environment: Self.joined(environment))
        return SystemError(call: "execve", code: -code)
    }

    private static func descriptor(
        for stream: Stream,
        opened: inout [Int32]
    ) throws(SystemError) -> Int32 {
        switch stream {
        case .nothing: return -1
        case .descriptor(let descriptor): return descriptor
        case .file(let path):
            let file: Int32 = try checked("open", openForAppending(path))
            opened.append(file)
            return file
        }
    }

    /// A zero byte within a word would begin another one, so the word ends there.
    private static func joined(_ words: [[UInt8]]) -> [UInt8] {
        words.flatMap { word -> [UInt8] in Array(word.prefix { $0 != 0 }) + [0] }
    }
}

/// The signals that this module sends, whose numbers are the same on every architecture.
enum SignalNumber {
    static let kill: Int32 = 9
    static let terminate: Int32 = 15
}
