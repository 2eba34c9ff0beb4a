import Foundation
import Huddle
import HuddleConsole

/// A failure, the smallest schedule so far that causes it, and the folder that shows both.
struct Finding {
    static let fileName: String = "smallest.json5"
    /// The subfolder that keeps the run in which the hunt first met the failure.
    static let firstFolder: String = "first-failure"

    /// The failure that must go on happening.
    let signature: FailureSignature
    let cell: Int
    private(set) var trial: Trial
    private(set) var summary: HuntSummary.Finding
    private var run: Run
    private let directory: RunDirectory

    var faults: [JSON5] { trial.drawnFaults ?? [] }

    /// `replay` returns the command that runs an experiment file.
    init(
        _ attempt: TrialPool.Attempt,
        signature: FailureSignature,
        cell: Int,
        directory: RunDirectory,
        replay: (String) -> String
    ) throws(Failure) {
        self.signature = signature
        self.cell = cell
        self.directory = directory
        trial = attempt.trial
        run = try attempt.outcome.get()
        summary = HuntSummary.Finding(
            seed: trial.seed,
            originalFaultCount: trial.drawnFaults?.count ?? 0,
            folder: directory.path,
            replay: replay("\(directory.path)/\(Self.fileName)")
        )
        let first: RunDirectory = RunDirectory("\(directory.path)/\(Self.firstFolder)")
        let command: String = replay("\(first.path)/schedule.json5")
        try Self.copy(attempt, to: first, as: "schedule.json5", replay: command)
        try first.write(ExperimentResult([run], of: trial.experiment, replay: command))
        try adopt(attempt)
    }

    /// Replaces the folder's experiment and results with those of an attempt that had the failure.
    mutating func adopt(_ attempt: TrialPool.Attempt) throws(Failure) {
        trial = attempt.trial
        run = try attempt.outcome.get()
        summary.faults = faults.map(\.compactText)
        summary.check = run.result.expectations.first {
            $0.expectation == signature.check && !$0.passed
        }
        try Self.copy(attempt, to: directory, as: Self.fileName, replay: summary.replay)
        try writeResults()
    }

    /// Counts further runs of the smallest schedule.
    mutating func addReplays(_ count: Int, failed: Int) throws(Failure) {
        summary.replays += count
        summary.failedReplays += failed
        try writeResults()
    }

    private func writeResults() throws(Failure) {
        try directory.write(
            ExperimentResult([run], of: trial.experiment, replay: summary.replay, finding: summary)
        )
    }

    /// Writes an attempt's schedule as an experiment file, beside its logs, history and data.
    private static func copy(
        _ attempt: TrialPool.Attempt,
        to directory: RunDirectory,
        as name: String,
        replay: String
    ) throws(Failure) {
        let experiment: Experiment = attempt.trial.experiment
        try directory.prepare()
        try directory.deleteData(of: experiment.nodes.all)
        var source: JSON5 = experiment.source
        source["folder"] = .string(path(of: experiment.folder, from: directory.path))
        let caveat: String =
            experiment.backend == .simulated
            ? "" : "// Real processes are not deterministic, so one pass does not prove a fix.\n"
        try directory.write(
            "// Run with: \(replay.printable)\n" + caveat + source.fileText,
            to: name
        )
        try directory.copyContents(of: attempt.folder)
    }

    /// Returns a relative path, so that the file still works after both folders have moved together.
    private static func path(of target: String, from origin: String) -> String {
        let to: [String] = URL(filePath: target).resolvingSymlinksInPath().pathComponents
        let from: [String] = URL(filePath: origin).resolvingSymlinksInPath().pathComponents
        let shared: Int = zip(to, from).prefix { $0 == $1 }.count
        let steps: [String] = Array(repeating: "..", count: from.count - shared) + to[shared...]
        return steps.isEmpty ? "." : steps.joined(separator: "/")
    }
}
