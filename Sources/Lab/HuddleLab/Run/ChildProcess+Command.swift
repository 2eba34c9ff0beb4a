import Glibc
import Huddle
import HuddleConsole

extension ChildProcess {
    /// How long helper processes may outlive a command that ends by itself.
    static let settlingTime: Duration = .milliseconds(500)
    static let leftoverWork: String =
        "it left work running in the background; end a script with 'wait', or use 'exec'"

    /// Starts a user's command in a folder, or in the current one if this machine lacks it.
    static func start(
        command: [String],
        in folder: String,
        environment: [String],
        output: Stream,
        errors: Stream
    ) throws(Failure) -> ChildProcess {
        // The command's words are the shell's arguments, so it never interprets them.
        try start(
            ["-c", #"cd -- "$1" 2>/dev/null; shift; exec "$@""#, "huddle", folder] + command,
            program: "/bin/sh",
            environment: environment,
            output: output,
            errors: errors
        )
    }

    /// Describes an exit status in a command's group, unless it is no failure.
    static func fault(in status: Int32, isMain: Bool, isTerminated: Bool = false) -> String? {
        // A command may end its own helpers with these signals.
        let signals: [Int32] = isMain ? (isTerminated ? [SIGTERM] : []) : [SIGTERM, SIGPIPE]
        guard status != 0, !signals.map(Signals.exitCode).contains(status) else { return nil }
        return describe(status) + (isMain ? "" : " of a background process")
    }

    static func describe(_ status: Int32) -> String {
        "exit status \(status)" + (status > 128 ? " (signal \(status - 128))" : "")
    }
}

/// Returns this process's environment, with some variables added or replaced.
func childEnvironment(setting own: [String: String]) -> [String] {
    wholeEnvironment().filter { own[String($0.prefix { $0 != "=" })] == nil }
        + own.map { "\($0)=\($1)" }
}
