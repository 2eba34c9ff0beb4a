import Huddle
import HuddleClient
import HuddleConsole
import HuddleLab

/// `huddle lab judge`: applies a built-in checker to a saved history.
enum JudgeCommand {
    private struct Outcome: Encodable {
        let verdict: Verdict
        let summary: String
        let operations: Int
        let witness: [String]
    }

    private static let byteLimit: Int = 256 << 20

    static func run(_ invocation: Invocation) throws(Failure) -> Int32 {
        guard let model = HistoryModel(rawValue: invocation.operands[1].lowercased()) else {
            throw .usage(
                "'\(invocation.operands[1].printable)' is not set or register",
                command: "lab"
            )
        }
        let file: TextFile = TextFile(path: invocation.operands[2], byteLimit: byteLimit)
        let text: String = try file.read()
        // A search cannot look for signals, and leaves nothing behind.
        Signals.release()
        let judgment: Judgment = try model.judge(text, name: file.name)
        let outcome: Outcome = Outcome(
            verdict: judgment.verdict,
            summary: judgment.summary,
            operations: judgment.operationCount,
            witness: judgment.witnessLines
        )
        let heading: String =
            "\(outcome.verdict): \(outcome.summary.printable) (\(outcome.operations) operations)"
        Terminal.print(
            invocation.wantsJSON
                ? RunDirectory.json(outcome)
                : ([heading] + outcome.witness.map { "  | \($0)" }).joined(separator: "\n")
        )
        return outcome.verdict.exitCode
    }
}

extension Verdict {
    var exitCode: Int32 {
        switch self {
        case .passed: ExitCode.success
        case .failed: ExitCode.expectation
        case .invalid: ExitCode.failure
        }
    }
}
