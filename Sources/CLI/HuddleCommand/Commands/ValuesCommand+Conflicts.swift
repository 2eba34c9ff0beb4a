import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl

// `huddle values conflicts`: what a merge could not join, and the word that settles it.
extension ValuesCommand {
    static func conflicts(_ invocation: Invocation) throws(Failure) -> Int32 {
        let words = invocation.operands.dropFirst()
        let about = invocation.value("--about") ?? "value"
        guard ["value", "activity", "ending", "session", "machine"].contains(about) else {
            throw .usage(
                "unknown conflict subject '\(about.printable)'",
                hint: "use value, activity, ending, session or machine",
                command: "values"
            )
        }
        let options = ["--if-revision", "--expect", "--if-absent", "--replace"].filter(
            invocation.has
        )
        if let name = options.first {
            throw .usage("\(name) cannot be used with 'values conflicts'", command: "values")
        }
        let form: String = words.first ?? ""
        let allowed: [String: [String]] = [
            "": ["--limit", "--after"], "ack": ["--about", "--all"], "export": ["--ack"],
        ]
        guard let options = allowed[form] else {
            throw .usage(
                "expected 'huddle values conflicts', with 'ack', 'export' or nothing",
                command: "values"
            )
        }
        for (other, names) in allowed.sorted(by: { $0.key < $1.key }) {
            guard let name = names.first(where: invocation.has), !options.contains(name) else {
                continue
            }
            let command: String = "huddle values conflicts \(other)".trimmed
            throw .usage("\(name) can only be used with '\(command)'", command: "values")
        }
        switch form {
        case "export": return try export(to: words.dropFirst().first ?? "-", invocation)
        case "ack": return try acknowledge(key: words.dropFirst().first, about: about, invocation)
        default:
            let list: ConflictList = try fetchConflicts(invocation)
            Signals.release()
            Terminal.print(invocation.wantsJSON ? JSON(encoding: list).description : text(list))
            return ExitCode.success
        }
    }

    /// Returns all pages, or as many as `--limit` asks for.
    private static func fetchConflicts(_ invocation: Invocation) throws(Failure) -> ConflictList {
        let limit: Int = try invocation.number("--limit", in: 1...1_000_000_000) ?? .max
        let client: ControlClient = try invocation.connect()
        var conflicts: [ConflictInfo] = []
        var cursor: String? = invocation.value("--after")
        while true {
            let request: Request = .listConflicts(
                session: invocation.value("--session"),
                local: invocation.has("--local"),
                after: cursor,
                limit: min(limit - conflicts.count, 1_000_000)
            )
            var page: ConflictList = try client.ask(request).decode()
            conflicts += page.conflicts
            cursor = page.next
            guard cursor == nil || conflicts.count >= limit else { continue }
            page.conflicts = conflicts
            return page
        }
    }

    private static func export(to path: String, _ invocation: Invocation) throws(Failure) -> Int32 {
        guard path != "-" || !invocation.has("--ack") else {
            throw .usage(
                "--ack needs a file, because it deletes the room's copy",
                command: "values"
            )
        }
        let conflicts: [ConflictInfo] = try fetchConflicts(invocation).conflicts
        guard path != "-" else {
            Signals.release()
            Terminal.write(ConflictExport.contents(of: conflicts))
            return ExitCode.success
        }
        try ConflictExport.write(conflicts, to: path)
        let acknowledged: Int? =
            invocation.has("--ack") ? try acknowledge(conflicts, invocation) : nil
        let summary: JSON = .record([
            "exported": .count(conflicts.count), "acknowledged": acknowledged.map(JSON.count),
        ])
        Terminal.print(
            invocation.wantsJSON
                ? summary.description
                : "exported \(counted(conflicts: conflicts.count)) to \(path.printable)"
                    + (acknowledged.map { ", and acknowledged \($0)" } ?? "")
        )
        return ExitCode.success
    }

    private static func acknowledge(
        key: String?,
        about: String,
        _ invocation: Invocation
    ) throws(Failure) -> Int32 {
        let isAll: Bool = invocation.has("--all")
        let needsKey: Bool = !isAll && ["value", "machine"].contains(about)
        guard needsKey == (key != nil) else {
            let form: String = needsKey ? "ack KEY" : isAll ? "ack --all" : "ack --about \(about)"
            throw .usage("expected 'huddle values conflicts \(form)'", command: "values")
        }
        guard !isAll else {
            let conflicts: [ConflictInfo] = try fetchConflicts(invocation).conflicts.filter {
                $0.about == about || !invocation.has("--about")
            }
            let count: Int = try acknowledge(conflicts, invocation)
            let summary: JSON = ["acknowledged": .count(count)]
            Terminal.print(
                invocation.wantsJSON
                    ? summary.description : "acknowledged \(counted(conflicts: count))"
            )
            return ExitCode.success
        }
        let reply: ControlReply = try invocation.ask(
            .acknowledgeConflict(
                key: key,
                about: about,
                session: invocation.value("--session"),
                local: invocation.has("--local")
            )
        )
        Terminal.print(invocation.wantsJSON ? reply.json : "acknowledged")
        return ExitCode.success
    }

    /// Returns how many were removed; one that has gained a losing value meanwhile stays.
    private static func acknowledge(
        _ conflicts: [ConflictInfo],
        _ invocation: Invocation
    ) throws(Failure) -> Int {
        // So many fit into a request even if every byte of their keys is escaped.
        let batchLimit: Int = 100
        let client: ControlClient = try invocation.connect()
        var count: Int = 0
        for start in stride(from: 0, to: conflicts.count, by: batchLimit) {
            let seen: [SeenConflict] = conflicts[start...].prefix(batchLimit).map {
                SeenConflict(
                    session: $0.session,
                    about: $0.about,
                    key: $0.key,
                    lostCount: $0.lost.count
                )
            }
            count += try client.ask(.acknowledgeConflicts(conflicts: seen)).decode(
                SettledCount.self
            ).acknowledged
        }
        return count
    }

    private static func counted(conflicts count: Int) -> String {
        count == 1 ? "1 conflict" : "\(count) conflicts"
    }

    /// The conflicts as a person reads them: one paragraph each.
    static func text(_ answer: ConflictList) -> String {
        var paragraphs: [String] = answer.conflicts.map(paragraph)
        if paragraphs.isEmpty {
            paragraphs.append(answer.count == 0 ? "no conflicts" : "no more conflicts")
        }
        if let next = answer.next {
            paragraphs.append(
                Style.dim(
                    "\(answer.conflicts.count) of \(answer.count); for the next ones, add --after \(next.printable)"
                )
            )
        }
        if answer.unlisted > 0 {
            paragraphs.append(
                Style.yellow(
                    "Huddle 1.x has dropped \(answer.unlisted) more losing values from this room"
                )
            )
        }
        return paragraphs.joined(separator: "\n")
    }

    private static func paragraph(_ conflict: ConflictInfo) -> String {
        let about = conflict.about.printable
        let session = conflict.activity.shown
        var head = Style.bold(
            about == "value" ? conflict.key.printable : "\(about) \(conflict.key.printable)".trimmed
        )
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
