import Huddle
import HuddleClient
package import HuddleConsole

/// What a built-in checker says about a history.
package struct Judgment: Sendable {
    /// `invalid` if the history shows too little, or is too hard to search.
    package let verdict: Verdict
    package let summary: String
    /// The operations that contradict each other, in the order of their invocations.
    var witness: [ClientOperation] = []
    package internal(set) var operationCount: Int = 0
    /// The time after which nothing was judged, if the verdict rests on the last reads.
    var judgedUntil: Double?

    package var witnessLines: [String] { witness.map(\.description.printable) }
}

/// The data type that a built-in checker expects behind the operations of a history.
package enum HistoryModel: String, CaseIterable, Sendable {
    case set, register

    /// What a pass means.
    package var claim: String {
        self == .set
            ? "the history keeps every acknowledged element" : "the history is linearizable"
    }

    /// Judges a saved history; `name` is for the error about a line that cannot be understood.
    package func judge(_ text: String, name: String) throws(Failure) -> Judgment {
        do {
            return try judge(text)
        } catch {
            throw Failure(
                "file",
                "\(name):\(error.line): \(error.message)".printable,
                exit: ExitCode.usage
            )
        }
    }

    func judge(_ text: String) throws(HistoryError) -> Judgment {
        let functions: [String] = self == .set ? ["add", "read"] : ["read", "write", "cas"]
        let operations: [ClientOperation] = try OperationLog(text, functions: functions).operations
        // Keys are independent, so each is judged alone.
        let parts: [[ClientOperation]] = Dictionary(grouping: operations, by: \.key).values
            .sorted { $0[0].invocation.line < $1[0].invocation.line }
        var judgments: [Judgment] = []
        for part in parts where judgments.last?.verdict != .failed {
            let judgment: Judgment? =
                self == .set ? try SetChecker(part).judgment : RegisterChecker(part).judgment
            if let judgment { judgments.append(judgment) }
        }
        let lack: String =
            operations.isEmpty
            ? "the history has no operation"
            : "too few operations have succeeded; the check needs a write, and a read after it"
        var worst: Judgment =
            [Verdict.failed, .invalid, .passed].lazy.compactMap { verdict in
                judgments.first { $0.verdict == verdict }
            }.first ?? Judgment(verdict: .invalid, summary: lack)
        worst.witness.sort { $0.invocation.line < $1.invocation.line }
        worst.operationCount = operations.count
        worst.judgedUntil = judgments.compactMap(\.judgedUntil).max()
        return worst
    }
}
