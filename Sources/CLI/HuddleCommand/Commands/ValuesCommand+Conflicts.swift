import Huddle
import HuddleConsole
import HuddleControl

// `huddle values conflicts`: what a merge could not join, and the word that settles it.
extension ValuesCommand {
    static func conflicts(_ invocation: Invocation) throws(Failure) -> Int32 {
        let words = invocation.operands.dropFirst()
        let about = invocation.value("--about") ?? "value"
        guard ["value", "activity", "ending", "session"].contains(about) else {
            throw .usage(
                "unknown conflict subject '\(about.printable)'",
                hint: "use value, activity, ending or session",
                command: "values"
            )
        }
        let options = ["--if-revision", "--expect", "--if-absent", "--replace"].filter(
            invocation.has
        )
        if let name = options.first {
            throw .usage("\(name) cannot be used with 'values conflicts'", command: "values")
        }
        let (session, local) = (invocation.value("--session"), invocation.has("--local"))
        guard words.first != nil else {
            guard !invocation.has("--about") else {
                throw .usage(
                    "--about can only be used with 'huddle values conflicts ack'",
                    command: "values"
                )
            }
            return try invocation.run(.listConflicts(session: session, local: local), text)
        }
        guard words.first == "ack", words.count == (about == "value" ? 2 : 1) else {
            let form = about == "value" ? "ack KEY" : "ack --about \(about)"
            throw .usage("expected 'huddle values conflicts \(form)'", command: "values")
        }
        let key: String? = words.dropFirst().first
        let reply = try invocation.ask(
            .acknowledgeConflict(key: key, about: about, session: session, local: local)
        )
        Terminal.print(invocation.wantsJSON ? reply.json : "acknowledged")
        return ExitCode.success
    }

    /// The conflicts as a person reads them: one paragraph each.
    static func text(_ answer: ConflictList) -> String {
        let conflicts = answer.conflicts
        let unlisted = answer.unlisted
        var paragraphs = conflicts.map(paragraph)
        if paragraphs.isEmpty { paragraphs.append("no conflicts") }
        if unlisted > 0 {
            paragraphs.append(
                Style.yellow(
                    "since the room was created, \(unlisted) more losing values did not fit in this list"
                )
            )
        }
        return paragraphs.joined(separator: "\n")
    }

    private static func paragraph(_ conflict: ConflictInfo) -> String {
        let about = conflict.about.printable
        let session = conflict.activity.shown
        var head = Style.bold(about == "value" ? conflict.key.printable : about)
        if about != "value" || session != "huddle.room" {
            let name = session.replacing("huddle.", with: "", maxReplacements: 1)
            head += Style.dim("  session \(name)")
        }
        var grid = Grid()
        grid.add([
            Style.dim("  before"),
            value(conflict.base.value, nothing: "(unset or unknown)"),
        ])
        grid.add(line("kept", conflict.kept, about))
        for side in conflict.lost { grid.add(line("lost", side, about)) }
        return about == "ending"
            ? "\(head)\n  one partition ended the session; it remains active because the "
                + "other kept using it"
            : "\(head)\n\(grid.text)"
    }

    private static func line(_ word: String, _ side: ConflictInfo.Side, _ about: String) -> [String]
    {
        let author = side.author.map { "by \($0.printable)" } ?? ""
        let nothing = about == "value" ? "(deleted)" : "-"
        return [Style.dim("  \(word)"), value(side.value, nothing: nothing), Style.dim(author)]
    }

    private static func value(_ content: JSON, nothing: String) -> String {
        switch content {
        case .string(let text): text.printable
        case .integer(let sum): String(sum)
        case .array(let elements):
            "{\(elements.map(\.text.shown).joined(separator: ", "))}"
        default: Style.dim(nothing)
        }
    }
}
