import Huddle
import HuddleClient
import HuddleConsole
import HuddleLab
import MeshFaults

/// `huddle lab exec`: runs a command behind an impaired link.
enum ExecCommand {
    static func run(_ invocation: Invocation) throws(Failure) -> Never {
        // The command's words need not be UTF-8.
        let command: [[UInt8]] = Array(rawArguments().drop { $0 != Array("--".utf8) }.dropFirst())
        let text: String = invocation.operands.dropFirst().dropLast(command.count).joined(
            separator: " "
        )
        let example: String = #"as in: huddle lab exec "rtt 80ms loss 2%" -- COMMAND"#
        guard invocation.operands.count > command.count + 1 else {
            throw .usage("'huddle lab exec' needs conditions, \(example)", command: "lab")
        }
        let direction: FaultDirection =
            try invocation.choice("--direction", FaultDirection.init) ?? .both
        let seed: UInt64 =
            try invocation.number("--seed", in: 0...UInt64.max) ?? .random(in: 0...UInt64.max)
        let link: CommandLink
        do {
            link = try CommandLink(text, direction: direction, seed: seed)
        } catch {
            throw .usage(
                error.description.printable,
                hint: command.isEmpty ? "a command follows '--', \(example)" : nil,
                command: "lab"
            )
        }
        for warning in link.warnings { FaultCommand.warn(warning) }
        try link.execute(command.isEmpty ? [Array((environment("SHELL") ?? "sh").utf8)] : command)
    }
}
