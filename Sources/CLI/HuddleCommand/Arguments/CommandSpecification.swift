import Huddle
import HuddleConsole

/// One option of a command, as the table of commands describes it.
struct OptionSpecification: Sendable {
    /// The option's name with its two hyphens.
    var name: String
    /// What stands for the value in usage texts; `nil` if the option takes none.
    var value: String?
    /// What the option does, in half a line.
    var summary: String
    /// Whether the option may be given more than once.
    var isRepeatable = false
    /// Whether usage texts leave the option out.
    var isHidden = false
    /// Whether the option takes all following words up to the next option.
    var isVariadic = false
    /// The possible values, if there is a fixed set.
    var choices: [String] = []

    /// The name followed by the placeholder for the value.
    var synopsis: String { value.map { "\(name) \($0)" } ?? name }

    static func flag(_ name: String, _ summary: String, hidden: Bool = false) -> Self {
        Self(name: name, summary: summary, isHidden: hidden)
    }

    static func value(
        _ name: String,
        _ value: String,
        _ summary: String,
        choices: [String] = [],
        repeatable: Bool = false,
        hidden: Bool = false
    ) -> Self {
        Self(
            name: name,
            value: value,
            summary: summary,
            isRepeatable: repeatable,
            isHidden: hidden,
            isVariadic: value.hasSuffix("..."),
            choices: choices
        )
    }
}

/// The headings of `huddle --help`, in their order.
enum CommandGroup: String, CaseIterable, Sendable {
    case start = "get started"
    case room = "run a node and its room"
    case sharing = "share messages, files and values"
    case activities = "watch and play together"
    case testing = "measure and test"
}

/// One command of `huddle`, as the table describes it; usage, help and parsing come from here.
struct CommandSpecification: Sendable {
    /// What runs the command; its result is the exit code.
    typealias Body = @MainActor @Sendable (Invocation) async throws(Failure) -> Int32

    /// The word that names the command.
    var name: String
    /// The task under which `huddle --help` lists it.
    var group: CommandGroup
    /// The operands in usage texts, such as `CODE|LINK`.
    var operands = ""
    /// What the command does, in half a line.
    var summary: String
    /// The paragraphs below the options in the command's help.
    var discussion: [String] = []
    /// Lines to copy from the command's help.
    var examples: [String] = []
    /// The number of operands it takes.
    var operandCount: ClosedRange<Int> = 0...0
    /// The first operand, where it is a word out of a list: `values get`, `keys path`.
    var verbs: [String] = []
    /// Its options, beside those every command has.
    var options: [OptionSpecification] = []
    /// Whether it talks to a running node, or runs one.
    var isOfNode = true
    /// Whether any option may be repeated, with the last value taking effect.
    var allowsOverrides = false
    /// Runs the command.
    var body: Body

    /// Its own options, then those every command has.
    var allOptions: [OptionSpecification] {
        options + [.flag("--help", "show this help")] + (isOfNode ? [Self.socketOption] : [])
    }

    /// The options that help and completions show.
    var visibleOptions: [OptionSpecification] { allOptions.filter { !$0.isHidden } }

    /// The usage line.
    var synopsis: String {
        let words: [Substring] = operands.split(separator: " ")
        // What follows `--` is never an option.
        let end: Int = words.firstIndex(of: "--") ?? words.count
        return (["huddle", name[...]] + words[..<end] + ["[OPTION...]"] + words[end...])
            .joined(separator: " ")
    }

    /// The summary as a sentence.
    var abstract: String { summary.prefix(1).uppercased() + summary.dropFirst() + "." }

    private static let socketOption = OptionSpecification.value(
        "--socket",
        "PATH",
        "use this control socket instead of the default"
    )
}

/// The option that every reporting command has.
let jsonOption = OptionSpecification.flag("--json", "print JSON, one object per line")

let csvOption: OptionSpecification = .flag("--csv", "print a CSV table, without the summary")

let directionOption: OptionSpecification = .value(
    "--direction",
    "WAY",
    "which packets are affected: out, in or both",
    choices: ["out", "in", "both"]
)
let portOption: OptionSpecification = .value(
    "--port",
    "PORT",
    "UDP data port (default: the previous one, or one of 18518-18525)"
)
let interfaceOption: OptionSpecification = .value(
    "--interface",
    "NAME",
    "use only this network interface",
    repeatable: true
)

let channelSessionOption: OptionSpecification = .value(
    "--session",
    "NAME",
    "join this session, or start it (default: room)"
)
let channelLaneOption: OptionSpecification = .value(
    "--lane",
    "LANE",
    "reliable (default) or fast",
    choices: ["reliable", "fast"]
)

func atOption(_ summary: String) -> OptionSpecification { .value("--at", "HOST[:PORT]", summary) }
