/// The man page and the manual's command-line reference, generated from the command table.
enum Reference {
    private typealias Definitions = [(term: String, meaning: String)]

    private static let appendices: [(title: String, entries: Definitions)] = [
        (
            "Exit status",
            [
                ("0", "success"),
                ("1", "the operation failed"),
                ("2", "invalid command line or input file"),
                ("3", "an expectation failed"),
                ("4", "no node is running, or a peer did not respond"),
                ("77", "this machine lacks something that the command needs"),
                ("130, 143", "stopped by SIGINT or SIGTERM"),
            ]
        ),
        (
            "Environment",
            [
                (
                    "HUDDLE_HOME",
                    "one folder for all of a node's files and its socket, in place of the next four"
                ),
                ("XDG_DATA_HOME", "holds huddle/identity.key (default: ~/.local/share)"),
                ("XDG_STATE_HOME", "holds huddle/rooms and the log (default: ~/.local/state)"),
                ("XDG_CACHE_HOME", "holds attachments while they are in use (default: ~/.cache)"),
                ("XDG_RUNTIME_DIR", "holds the control socket, huddle/node.sock"),
                ("HUDDLE_SOCKET", "the control socket's path; overrides HUDDLE_HOME for it"),
                ("HUDDLE_NAME", "the node's name without --name; overrides the remembered one"),
                ("HUDDLE_FENCE", "set by 'huddle lock': the locks that a write must not outlast"),
                ("SSL_CERT_FILE", "certificate authorities that 'huddle watch' trusts"),
                ("HUDDLE_INSECURE_TLS", "if 1, has the effect of 'huddle watch --insecure'"),
                ("NO_COLOR", "disables colours and the QR code"),
            ]
        ),
    ]

    static func manPage(_ commands: [CommandSpecification]) -> String {
        func escaped(_ text: String) -> String {
            #"\&"#
                + text.replacing(#"\"#, with: #"\e"#).replacing("-", with: #"\-"#)
                .replacing("'", with: #"\(aq"#).replacing("~", with: #"\(ti"#)
        }
        func list(_ entries: Definitions) -> [String] {
            entries.map { ".TP\n.B \(escaped($0.term))\n\(escaped($0.meaning))" }
        }
        var lines: [String] = [
            ".TH HUDDLE 1 \"\" \"huddle \(Usage.version)\"", ".nh", ".ad l",
            ".SH NAME", #"huddle \- "# + Usage.tagline,
            ".SH SYNOPSIS", ".B huddle", "COMMAND [OPTION...]",
            ".SH DESCRIPTION", escaped(Usage.conventions), ".SH COMMANDS",
        ]
        for command in commands {
            lines += [".SS \(escaped(command.synopsis))", escaped(command.abstract)]
            lines += command.discussion.map { ".PP\n\(escaped($0))" } + list(options(command))
            if !command.examples.isEmpty {
                lines +=
                    [".PP", "Examples:", ".PP", ".EX"] + command.examples.map(escaped) + [".EE"]
            }
        }
        for (title, entries) in appendices {
            lines += [".SH \(title.uppercased())"] + list(entries)
        }
        return lines.joined(separator: "\n")
    }

    static func markdown(_ commands: [CommandSpecification]) -> String {
        // Options and quoted commands become code, or Markdown would turn "--" into a dash.
        func prose(_ text: String) -> String {
            text.replacing(/(^|[ (])(?:'([^']+)'|(--[a-z-]+))/) { "\($0.1)`\($0.2 ?? $0.3 ?? "")`" }
        }
        func list(_ entries: Definitions) -> String {
            entries.map { "- `\($0.term)`: \(prose($0.meaning))" }.joined(separator: "\n")
        }
        var blocks: [String] = [
            "# Command-line reference", "Every command and option of `huddle`.", "## Overview",
            prose(Usage.conventions), "This page is the output of `huddle help --format markdown`.",
        ]
        for command in commands {
            blocks += ["## huddle \(command.name)", "`\(command.synopsis)`"]
            blocks += ([command.abstract] + command.discussion).map(prose)
            blocks.append(list(options(command)))
            if !command.examples.isEmpty {
                blocks.append("```sh\n\(command.examples.joined(separator: "\n"))\n```")
            }
        }
        for (title, entries) in appendices { blocks += ["## \(title)", list(entries)] }
        return blocks.joined(separator: "\n\n")
    }

    private static func options(_ command: CommandSpecification) -> Definitions {
        command.visibleOptions.filter { $0.name != "--help" }.map { ($0.synopsis, $0.summary) }
    }
}
