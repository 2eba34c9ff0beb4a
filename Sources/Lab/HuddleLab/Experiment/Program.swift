/// A user's command that runs beside some nodes; times are in seconds since the start of a run.
struct Program: Codable, Sendable {
    let command: [String]
    let nodes: [Int]
    let start: Double
    let end: Double

    init(_ workload: Workload, _ fields: Fields) throws(FileError) {
        let place: JSON5 = try fields.require("command")
        guard case .array = place.content, case let items = try place.list(limit: 256),
            !items.isEmpty
        else {
            throw place.error(
                "expected a program and its arguments, such as [\"python3\", \"player.py\"]"
            )
        }
        var words: [String] = []
        for item in items {
            // An argument keeps its spaces.
            let word: String =
                if case .string(let text) = item.content { text } else { try item.text() }
            guard !word.utf8.contains(0), word.utf8.count <= 65_536, !word.isEmpty || !words.isEmpty
            else {
                throw item.error(
                    "a program needs a name, and an argument has at most 64 KiB and no zero byte"
                )
            }
            words.append(word)
        }
        guard workload.start < workload.end else {
            throw place.error("this program has no time to run")
        }
        (command, nodes, start, end) = (words, workload.senders, workload.start, workload.end)
    }

    /// The command on one line, for people.
    var text: String { command.joined(separator: " ") }
}
