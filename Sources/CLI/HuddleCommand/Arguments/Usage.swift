import HuddleConsole

/// The texts of help, all made from the table of commands.
enum Usage {
    /// The version that `--version` and the control socket tell.
    static let version = "2.0.0"

    static let tagline = "an encrypted peer-to-peer UDP session mesh"

    /// What applies to all commands.
    static let conventions =
        "'huddle up' starts a node, and most other commands control that node. Results go to "
        + "standard output and diagnostics to standard error. 'huddle COMMAND --help' describes "
        + "a command, and 'huddle --version' prints the version."

    /// What `huddle help` prints.
    static func overview(_ commands: [CommandSpecification]) -> String {
        let width: Int = commands.map(\.name.count).max() ?? 0
        let sections: [String] = CommandGroup.allCases.map { group in
            let members: [CommandSpecification] = commands.filter { $0.group == group }
            return "\(group.rawValue):\n"
                + table(members.map { ($0.name.padded(width), $0.summary) })
        }
        return """
            Huddle: \(tagline).

            usage: huddle COMMAND [OPTION...]

            \(sections.joined(separator: "\n\n"))

            \(wrapped(conventions))

            exit status: 0 success, 1 failure, 2 usage error, 3 expectation failed,
                         4 no response, 77 unsupported on this machine
            """
    }

    /// What `huddle` alone prints: what to do next.
    static func firstSteps(isRunning: Bool) -> String {
        guard !isRunning else {
            return """
                A node is running here. Next:

                  huddle status            show the room and its members
                  huddle invite            create an invitation code
                  huddle chat              chat with the room
                  huddle down              stop the node

                'huddle help' lists all commands.
                """
        }
        return """
            Huddle: \(tagline).

              huddle demo              run a five-node demonstration on this machine
              huddle up --detach       start a node in the background
              huddle invite            create an invitation code
              huddle join CODE         join a room with an invitation code

            'huddle help' lists all commands.
            """
    }

    /// What `huddle COMMAND --help` prints.
    static func help(_ command: CommandSpecification) -> String {
        var parts = [command.abstract, "usage: \(command.synopsis)"]
        parts.append("options:\n" + table(command.visibleOptions.map { ($0.synopsis, $0.summary) }))
        parts += command.discussion.map(wrapped)
        if !command.examples.isEmpty {
            parts.append("examples:\n" + command.examples.map { "  \($0)" }.joined(separator: "\n"))
        }
        return parts.joined(separator: "\n\n")
    }

    private static func table(_ lines: [(String, String)]) -> String {
        let widths = lines.map { $0.0.count }
        let width = min(32, widths.max() ?? 0)
        return lines.map { left, right in
            let gap = String(repeating: " ", count: max(0, width - left.count))
            return left.count > width
                ? "  \(left)\n  \(String(repeating: " ", count: width))  \(right)"
                : "  \(left)\(gap)  \(right)"
        }.map(trimmed).joined(separator: "\n")
    }

    private static func trimmed(_ line: String) -> String {
        var line = line
        while line.last == " " { line.removeLast() }
        return line
    }

    /// A paragraph broken at 78 columns.
    static func wrapped(_ text: String) -> String {
        var lines = [""]
        for word in text.split(separator: " ") {
            let last = lines[lines.count - 1]
            if last.isEmpty {
                lines[lines.count - 1] = String(word)
            } else if last.count + 1 + word.count > 78 {
                lines.append(String(word))
            } else {
                lines[lines.count - 1] = last + " " + word
            }
        }
        return lines.joined(separator: "\n")
    }
}
