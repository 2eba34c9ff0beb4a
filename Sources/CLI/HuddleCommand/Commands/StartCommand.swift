import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl

/// `huddle start`: starts an activity for the programs that know it.
enum StartCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        guard !invocation.operands[0].isEmpty else {
            throw .usage(
                "the activity identifier is empty; use one such as org.example.draw",
                command: "start"
            )
        }
        let request: Request = .startActivity(
            activity: invocation.operands[0],
            title: invocation.value("--title"),
            payload: try payload(invocation)
        )
        return try invocation.run(request) { (answer: StartedActivity) in
            !answer.isNew
                ? "already running: \(answer.activity.printable)"
                : "started \(answer.activity.printable); the session is offered to programs "
                    + "that support this activity"
        }
    }

    /// The activity's value: the file's, or an object of the texts given.
    private static func payload(_ invocation: Invocation) throws(Failure) -> JSON {
        let fields = invocation.operands.dropFirst()
        guard let path = invocation.value("--payload") else {
            var members: [JSON.Member] = []
            for field in fields { members.append(try pair(field)) }
            guard Set(members.map(\.key)).count == members.count else { throw .repeatedKey }
            return .object(members)
        }
        if let field = fields.first {
            throw .usage(
                "--payload cannot be combined with the field '\(field.printable)'",
                command: "start"
            )
        }
        return try read(path)
    }

    private static func pair(_ field: String) throws(Failure) -> JSON.Member {
        let parts = field.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, !parts[0].isEmpty else {
            throw .usage("'\(field.printable)' is not of the form KEY=VALUE", command: "start")
        }
        return JSON.Member(String(parts[0]), .string(String(parts[1])))
    }

    /// The JSON of a file; `-` is the standard input.
    private static func read(_ path: String) throws(Failure) -> JSON {
        // What is longer has no place in a request.
        let file: TextFile = TextFile(path: path, byteLimit: ControlMessage.lineBytesMaximum)
        let bytes: [UInt8] = Array(try file.read().utf8)
        do {
            return try JSON(parsing: bytes, uniqueKeys: true)
        } catch {
            let reason =
                switch error {
                case .syntax, .tooManyElements: "syntax error"
                case .repeatedKey: throw Failure.repeatedKey
                case .tooDeep(let offset):
                    "nesting exceeds \(JSON.depthMaximum) levels at byte \(offset)"
                }
            throw Failure(
                "file",
                "\(file.name) is not valid JSON: \(reason)",
                exit: ExitCode.usage
            )
        }
    }
}
