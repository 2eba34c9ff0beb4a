import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import MeshCrypto
import MeshStore
import MeshWire
import Synchronization

/// The program `huddle`: finds the command, runs it, and turns failures into words and exit codes.
@main
struct Main {
    @MainActor
    static func main() async {
        openMissingStreams()
        let words = Array(CommandLine.arguments.dropFirst())
        // A simulation leaves nothing behind, so a signal may end it where it stands.
        // `lock` has no keys, and its command must inherit the caller's signals and limits.
        // So must that of `lab exec`.
        let isExec: Bool = words.first == "lab" && words.prefix { $0 != "--" }.contains("exec")
        if words.first != "sim", words.first != "lock", !isExec { Signals.hold() }
        // The keys of `lab` end with its run, and its programs must keep their limit on core files.
        if words.first != "lock", words.first != "lab" { ProcessHardening.apply() }
        let code = await run(words)
        let status: Int32 = code == ExitCode.success ? written() : code
        fflush(nil)
        // Without destructors, which could wait for a thread.
        _exit(status)
    }

    /// The exit code of a command that did its work: what nobody could read was not done.
    private static func written() -> Int32 {
        let isFlushed = fflush(nil) == 0
        let failure = isFlushed ? Terminal.refusal.load(ordering: .relaxed) : errno
        guard failure != 0 else { return ExitCode.success }
        if failure == EPIPE { return Signals.exitCode(SIGPIPE) }
        Terminal.log("huddle: the output could not be written: \(systemMessage(failure))")
        return ExitCode.failure
    }

    /// Runs the command that `words` name and answers with the exit code.
    @MainActor
    private static func run(_ words: [String]) async -> Int32 {
        // Known before parsing, so that a mistake in the command line is JSON too.
        let wantsJSON = words.prefix { $0 != "--" }.contains("--json")
        do {
            guard let invocation = try read(words) else { return ExitCode.success }
            return try await invocation.command.body(invocation)
        } catch {
            report(error, asJSON: wantsJSON)
            return error.exit
        }
    }

    private static func read(_ words: [String]) throws(Failure) -> Invocation? {
        guard let first = words.first else {
            Terminal.print(Usage.firstSteps(isRunning: ControlSocketPath.isServed))
            return nil
        }
        if first == "--version" || first == "-V" {
            let build = "commit \(SourceCommit.name), protocol version \(MessageType.version)"
            Terminal.print("huddle \(Usage.version)\n\(build)")
            return nil
        }
        if first == "--help" || first == "-h" {
            Terminal.print(Usage.overview(commandTable))
            return nil
        }
        guard let command = commandTable.first(where: { $0.name == first }) else {
            let near = suggestion(for: first, among: commandTable.map(\.name))
            throw .usage(
                "unknown command '\(first.printable)'",
                hint: near.map { "did you mean 'huddle \($0)'?" }
            )
        }
        let invocation = try Invocation.read(Array(words.dropFirst()), for: command)
        if invocation.has("--help") {
            Terminal.print(Usage.help(command))
            return nil
        }
        return invocation
    }

    private static func report(_ failure: Failure, asJSON: Bool) {
        // A signal needs no message, but a node that stops reports the same code.
        guard failure.code != "stopped" || failure.exit < Signals.exitCode(0) else { return }
        if asJSON { Terminal.print(failure.json.description) }
        Terminal.log("huddle: \(failure.message.printableLines)")
        if let hint = failure.hint { Terminal.log("        \(hint.printableLines)") }
    }
}

/// `huddle help [COMMAND]`.
enum HelpCommand {
    /// The generators that `--format` selects.
    static let formats: [String: @Sendable ([CommandSpecification]) -> String] = [
        "man": Reference.manPage, "markdown": Reference.markdown,
        "bash": Completions.bash, "zsh": Completions.zsh, "fish": Completions.fish,
    ]

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let generate = try invocation.choice("--format") { formats[$0] }
        guard let name = invocation.operands.first else {
            Terminal.print(generate?(commandTable) ?? Usage.overview(commandTable))
            return ExitCode.success
        }
        guard let command = commandTable.first(where: { $0.name == name }) else {
            let near = suggestion(for: name, among: commandTable.map(\.name))
            throw .usage(
                "unknown command '\(name.printable)'",
                hint: near.map { "did you mean 'huddle help \($0)'?" }
            )
        }
        Terminal.print(generate?([command]) ?? Usage.help(command))
        return ExitCode.success
    }
}
