import Huddle
import HuddleClient
package import HuddleConsole
import MeshNet
import MeshWire

/// Runs an experiment with new random faults until a check fails, and then shrinks that schedule.
package struct Hunt {
    /// When the search gives up, and where a finding goes.
    package struct Options: Sendable {
        /// The number of valid runs.
        package var runs: Int?
        /// The time after which no run of the search begins.
        package var time: Duration?
        package var jobs: Int?
        package var hosts: RemoteHosts?
        /// Without it, a finding goes into a new folder that is named after its seed.
        package var directory: RunDirectory?
        /// Returns the command that runs an experiment file.
        package let replay: @Sendable (String) -> String

        /// The command that repeats the whole hunt.
        package var repetition: String = ""

        package init(replay: @escaping @Sendable (String) -> String) { self.replay = replay }
    }

    /// The most passed runs whose results are written.
    private static let resultLimit: Int = 1000

    package private(set) var summary: HuntSummary
    private var results: [RunResult] = []
    private let experiment: Experiment
    private let options: Options
    private let progress: @Sendable (String) -> Void

    package init(
        _ experiment: Experiment,
        options: Options,
        progress: @escaping @Sendable (String) -> Void
    ) throws(Failure) {
        guard experiment.randomTimeline != nil else {
            throw Failure(
                "usage",
                "this experiment has no random faults to hunt with",
                hint: #"add a line such as: faults: { kinds: ["partition", "kill"], count: 4 },"#,
                exit: ExitCode.usage
            )
        }
        guard !experiment.expectations.isEmpty || !experiment.programs.isEmpty else {
            throw Failure(
                "usage",
                "nothing in this experiment can fail",
                hint: "add 'expect' or a program",
                exit: ExitCode.usage
            )
        }
        (self.experiment, self.options, self.progress) = (experiment, options, progress)
        summary = HuntSummary(
            name: experiment.name,
            backend: experiment.backend,
            firstSeed: experiment.seed
        )
    }

    /// Searches and shrinks; whatever it throws, ``summary`` and the folder have what was found until then.
    package mutating func run() async throws(Failure) {
        try options.directory?.prepare()
        try options.directory?.deleteData(of: experiment.nodes.all)
        for name in [Finding.fileName, Finding.firstFolder] { try options.directory?.delete(name) }
        do {
            try await ScratchFolder.with { scratch throws(Failure) in try await run(in: scratch) }
        } catch {
            summary.isInterrupted = error.code == "stopped"
            throw error
        }
    }

    private mutating func run(in scratch: RunDirectory) async throws(Failure) {
        var pool: TrialPool = TrialPool(
            for: experiment,
            jobs: options.jobs,
            hosts: options.hosts,
            scratch: scratch,
            progress: progress
        )
        let baseline: TrialPool.Attempt = try await runWithoutFaults(&pool)
        var finding: Finding? = try await search(&pool, baseline: baseline)
        if finding == nil { finding = try await reconsider(baseline, &pool) }
        guard let finding else { return try writePass() }
        var shrinker: Shrinker = Shrinker(finding, of: experiment, pool: pool)
        defer { summary.finding = shrinker.finding.summary }
        try await shrinker.run()
    }

    /// Shows that the file works at all, and what fails even without faults.
    private func runWithoutFaults(
        _ pool: inout TrialPool
    ) async throws(Failure) -> TrialPool.Attempt {
        let attempt: TrialPool.Attempt = try await pool.perform(
            [Trial(experiment, cell: 0, seed: experiment.seed, faults: [])],
            status: "trying without faults"
        )[0]
        guard let check = try attempt.outcome.get().result.expectations.first(where: \.isAtStart)
        else { return attempt }
        let subject: String =
            check.expectation.hasPrefix("the check")
            ? "the check fails before it has opened the history"
            : check.expectation.hasPrefix("the history")
                ? "the history cannot be read" : "a program fails at its start"
        throw Failure(
            "file",
            ProgramStartup.message(
                "\(subject), in a run without faults: \(check.expectation): \(check.observed)",
                quoting: check.output ?? []
            ),
            hint: "correct the command; 'huddle lab run' with --out keeps all its output",
            exit: ExitCode.usage
        )
    }

    private mutating func search(
        _ pool: inout TrialPool,
        baseline: TrialPool.Attempt
    ) async throws(Failure) -> Finding? {
        let deadline: Instant = options.time.map { SystemClock.now() + $0 } ?? .distantFuture
        repeat {
            let first: Int = summary.passedRuns + summary.invalidRuns
            let numbers: Range<Int> =
                first..<first + min(pool.width, (options.runs ?? .max) - summary.passedRuns)
            var trials: [Trial] = []
            for number in numbers {
                trials.append(
                    try Trial(
                        experiment,
                        cell: number % experiment.cells.count,
                        seed: experiment.seed &+ UInt64(number)
                    )
                )
            }
            let attempts: [TrialPool.Attempt] = try await pool.perform(
                trials,
                status: "searching: \(summary.passedRuns) passed"
            )
            defer { for attempt in attempts { attempt.folder.remove() } }
            for (number, attempt) in zip(numbers, attempts) {
                // A failure that needs a fault says more than one that does not.
                if let failure = attempt.failures.first(where: { !baseline.has($0) })
                    ?? attempt.failures.first
                {
                    return try keep(attempt, failure, cell: number % experiment.cells.count)
                }
                try count(attempt)
            }
        } while summary.passedRuns < options.runs ?? .max && SystemClock.now() < deadline
        guard summary.passedRuns > 0 else { throw tooManyInvalidRuns }
        return nil
    }

    /// Decides about a failure that only the run without faults had.
    ///
    /// If it always happens, the file demands a fault, such as a failover to measure. Otherwise it is a rare bug.
    private mutating func reconsider(
        _ baseline: TrialPool.Attempt,
        _ pool: inout TrialPool
    ) async throws(Failure) -> Finding? {
        guard let failure = baseline.failures.first else { return nil }
        let attempts: [TrialPool.Attempt] = try await pool.perform(
            Array(repeating: baseline.trial, count: pool.tries - 1),
            status: "repeating the run without faults"
        )
        guard attempts.allSatisfy({ $0.has(failure) }) else {
            return try keep(baseline, failure, cell: 0)
        }
        summary.failureWithoutFaults = try baseline.outcome.get().result.expectations.first {
            !$0.passed
        }
        return nil
    }

    private func writePass() throws(Failure) {
        try options.directory?.write(
            ExperimentSummary(
                name: experiment.name,
                backend: experiment.backend,
                seed: experiment.seed,
                verdict: .passed,
                replay: options.repetition,
                runs: results
            )
        )
    }

    private var tooManyInvalidRuns: Failure {
        Failure(
            "lab",
            "\(summary.invalidRuns) of \(summary.invalidRuns + summary.passedRuns) runs were invalid: \(summary.lastProblem ?? "")"
                .printable
        )
    }

    /// Counts a run in which no check failed; gives up if a node has failed, or if most runs prove nothing.
    private mutating func count(_ attempt: TrialPool.Attempt) throws(Failure) {
        switch attempt.outcome {
        case .success(let run) where run.result.verdict == .passed:
            summary.passedRuns += 1
            if !run.isPunctual { summary.lateRuns += 1 }
            summary.lastWarning = run.caveats.first ?? summary.lastWarning
            if results.count < Self.resultLimit { results.append(run.result.labeledWithSeed) }
            return
        case .success(let run): summary.lastProblem = run.result.problems.first
        case .failure(let failure) where failure.code == "lab":
            throw Failure(
                "lab",
                "seed \(attempt.trial.seed): \(failure.message)",
                hint: "'huddle lab run' with --seed \(attempt.trial.seed) repeats this run"
            )
        case .failure(let failure):
            guard summary.passedRuns > 0 else { throw failure }
            summary.lastProblem = failure.message
        }
        summary.invalidRuns += 1
        if summary.invalidRuns >= 10 + summary.passedRuns { throw tooManyInvalidRuns }
    }

    private func keep(
        _ attempt: TrialPool.Attempt,
        _ failure: FailureSignature,
        cell: Int
    ) throws(Failure) -> Finding {
        try Finding(
            attempt,
            signature: failure,
            cell: cell,
            directory: options.directory ?? RunDirectory("hunt-\(attempt.trial.seed)"),
            replay: options.replay
        )
    }
}
