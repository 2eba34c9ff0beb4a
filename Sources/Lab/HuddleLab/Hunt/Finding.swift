import Foundation
import Huddle
import HuddleConsole

/// The smallest schedule so far on which a check fails, and the folder that shows it.
struct Finding {
    static let fileName: String = "smallest.json5"

    /// The name of the check that must go on failing.
    let check: String
    let cell: Int
    let directory: RunDirectory
    private(set) var trial: Trial
    private(set) var result: RunResult?
    private let replay: String

    var faults: [JSON5] { trial.drawnFaults ?? [] }

    /// `replay` is the command that runs the file in `directory`.
    init(
        _ attempt: TrialPool.Attempt,
        check: String,
        cell: Int,
        directory: RunDirectory,
        replay: String
    ) throws(Failure) {
        (self.check, self.cell, self.directory, self.replay, trial) = (
            check, cell, directory, replay, attempt.trial
        )
        try adopt(attempt)
    }

    /// Replaces the folder's experiment and results with those of an attempt on which the check failed.
    mutating func adopt(_ attempt: TrialPool.Attempt) throws(Failure) {
        let run: Run = try attempt.outcome.get()
        (trial, result) = (attempt.trial, run.result)
        try directory.prepare()
        var source: JSON5 = trial.experiment.source
        source["folder"] = .string(Self.path(of: trial.experiment.folder, from: directory.path))
        let caveat: String =
            trial.experiment.backend == .simulated
            ? "" : "// Real processes are not deterministic, so one pass does not prove a fix.\n"
        try directory.write(
            "// Run with: \(replay.printable)\n" + caveat + source.fileText,
            to: Self.fileName
        )
        for name in (try? FileManager.default.contentsOfDirectory(atPath: attempt.folder.path))
            ?? []
        {
            try directory.write(
                FileManager.default.contents(atPath: "\(attempt.folder.path)/\(name)") ?? Data(),
                to: name
            )
        }
        try directory.write(ExperimentResult([run], of: trial.experiment, replay: replay))
    }

    /// Returns a relative path, so that the file still works after both folders have moved together.
    private static func path(of target: String, from origin: String) -> String {
        let (to, from): ([String], [String]) = (
            URL(filePath: target).resolvingSymlinksInPath().pathComponents,
            URL(filePath: origin).resolvingSymlinksInPath().pathComponents
        )
        let shared: Int = zip(to, from).prefix { $0 == $1 }.count
        let steps: [String] = Array(repeating: "..", count: from.count - shared) + to[shared...]
        return steps.isEmpty ? "." : steps.joined(separator: "/")
    }
}
