import Huddle
import HuddleConsole

/// Applies an experiment's built-in checker to the history of one run.
struct ModelCheck {
    /// `nil` if there is no such checker, or it cannot tell.
    private(set) var check: Check?
    /// Why the run proves nothing.
    private(set) var doubts: [String] = []

    init(_ history: History?, of experiment: Experiment, faults: [RoomHistory.Interval]) {
        guard let model = experiment.model, let history else { return }
        let judgment: Judgment
        do {
            judgment = try model.judge(history.ndjson)
        } catch {
            let reason: String = "line \(error.line) of the history: \(error.message)"
            check = Check(
                expectation: model.claim,
                passed: false,
                observed: reason,
                observations: 0,
                cause: "unreadable",
                isAtStart: true
            )
            return
        }
        guard judgment.verdict != .invalid else {
            doubts.append(judgment.summary.printable)
            return
        }
        if let end = judgment.judgedUntil, let missed = faults.first(where: { $0.start > end }) {
            doubts.append(
                "no read succeeded after the fault at \(significant(missed.start)) s had begun"
            )
        }
        check = Check(
            expectation: model.claim,
            passed: judgment.verdict == .passed,
            observed: judgment.summary.printable,
            observations: judgment.operationCount,
            output: judgment.witness.isEmpty ? nil : judgment.witnessLines,
            cause: "contradiction",
            witness: judgment.witness
        )
    }
}
