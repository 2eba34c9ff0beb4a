import Huddle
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

        package init(replay: @escaping @Sendable (String) -> String) { self.replay = replay }
    }

    package private(set) var summary: HuntSummary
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
        try options.directory?.delete(Finding.fileName)
        let scratch: RunDirectory = try RunDirectory.temporary()
        defer { scratch.remove() }
        var pool: TrialPool = TrialPool(
            for: experiment,
            jobs: options.jobs,
            hosts: options.hosts,
            scratch: scratch
        )
        do {
            guard var finding = try await search(&pool) else { return }
            while try await shrink(&finding, &pool) {}
            try await confirm(finding, &pool)
        } catch {
            summary.isInterrupted = error.code == "stopped"
            throw error
        }
    }

    /// How often a schedule must pass before it counts as harmless; only a simulation repeats exactly.
    private var tries: Int { experiment.backend == .simulated ? 1 : 3 }

    private func perform(
        _ trials: [Trial],
        _ pool: inout TrialPool,
        status: String
    ) async throws(Failure) -> [TrialPool.Attempt] {
        try await pool.perform(trials) { [progress, duration = experiment.duration] time in
            progress(
                "\(status); \(trials.count) running, at \(Int(time)) of \(significant(duration)) s"
            )
        }
    }

    private mutating func search(_ pool: inout TrialPool) async throws(Failure) -> Finding? {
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
            let attempts: [TrialPool.Attempt] = try await perform(
                trials,
                &pool,
                status: "searching: \(summary.passedRuns) passed"
            )
            defer { for attempt in attempts { attempt.folder.remove() } }
            for (number, attempt) in zip(numbers, attempts) {
                if let check = attempt.failedChecks.first {
                    return try keep(attempt, check: check, cell: number % experiment.cells.count)
                }
                try count(attempt)
            }
        } while summary.passedRuns < options.runs ?? .max && SystemClock.now() < deadline
        guard summary.passedRuns > 0 else { throw tooManyInvalidRuns }
        return nil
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

    private mutating func keep(
        _ attempt: TrialPool.Attempt,
        check: String,
        cell: Int
    ) throws(Failure) -> Finding {
        let directory: RunDirectory =
            options.directory ?? RunDirectory("hunt-\(attempt.trial.seed)")
        let replay: String = options.replay("\(directory.path)/\(Finding.fileName)")
        let finding: Finding = try Finding(
            attempt,
            check: check,
            cell: cell,
            directory: directory,
            replay: replay
        )
        summary.finding = HuntSummary.Finding(
            seed: attempt.trial.seed,
            originalFaultCount: finding.faults.count,
            folder: directory.path,
            replay: replay
        )
        note(finding)
        return finding
    }

    private mutating func note(_ finding: Finding) {
        summary.finding?.faults = finding.faults.map(\.compactText)
        summary.finding?.check = finding.result?.expectations.first {
            $0.expectation == finding.check && !$0.passed
        }
    }

    /// Tries parts of the schedule, the smallest first, and returns whether the check failed on one.
    private mutating func shrink(
        _ finding: inout Finding,
        _ pool: inout TrialPool
    ) async throws(Failure) -> Bool {
        var waiting: ArraySlice<Trial> = []
        for group in Self.parts(of: finding.faults.count) {
            var trials: [Trial] = []
            for part in group {
                trials.append(
                    try Trial(
                        experiment,
                        cell: finding.cell,
                        seed: finding.trial.seed,
                        faults: part.map { finding.faults[$0] }
                    )
                )
            }
            waiting += repeatElement(trials, count: tries).joined()
        }
        while !waiting.isEmpty {
            let status: String =
                "seed \(finding.trial.seed) fails; shrinking, faults left: \(finding.faults.count)"
            let attempts: [TrialPool.Attempt] = try await perform(
                Array(waiting.prefix(pool.width)),
                &pool,
                status: status
            )
            defer { for attempt in attempts { attempt.folder.remove() } }
            waiting.removeFirst(attempts.count)
            for attempt in attempts where attempt.failedChecks.contains(finding.check) {
                guard try await failsAgain(attempt.trial, check: finding.check, &pool) else {
                    continue
                }
                try finding.adopt(attempt)
                note(finding)
                return true
            }
        }
        return false
    }

    /// Whether a failure repeats; a single one may come from a stall of the machine, and not from the schedule.
    private func failsAgain(
        _ trial: Trial,
        check: String,
        _ pool: inout TrialPool
    ) async throws(Failure) -> Bool {
        guard tries > 1 else { return true }
        let trials: [Trial] = Array(repeating: trial, count: min(pool.width, tries))
        for _ in stride(from: 0, to: tries, by: trials.count) {
            let attempts: [TrialPool.Attempt] = try await perform(
                trials,
                &pool,
                status: "repeating a smaller schedule"
            )
            for attempt in attempts { attempt.folder.remove() }
            if attempts.contains(where: { $0.failedChecks.contains(check) }) { return true }
        }
        return false
    }

    /// Returns lists of indices to try: first none, each alone and the halves, and then all but one.
    private static func parts(of count: Int) -> [[[Int]]] {
        let all: [Int] = Array(0..<count)
        var seen: Set<[Int]> = [all]
        let coarse: [[Int]] =
            [[]] + all.map { [$0] } + [Array(all[..<(count / 2)]), Array(all[(count / 2)...])]
        let fine: [[Int]] = all.map { omitted in all.filter { $0 != omitted } }
        return [coarse, fine].map { $0.filter { seen.insert($0).inserted } }
    }

    /// Measures how reliably the smallest schedule fails.
    private mutating func confirm(_ finding: Finding, _ pool: inout TrialPool) async throws(Failure)
    {
        var left: Int = experiment.backend == .simulated ? 1 : 5
        while left > 0 {
            let trials: [Trial] = Array(repeating: finding.trial, count: min(left, pool.width))
            for attempt in try await perform(
                trials,
                &pool,
                status: "replaying the smallest schedule"
            ) {
                summary.finding?.replays += 1
                if attempt.failedChecks.contains(finding.check) {
                    summary.finding?.failedReplays += 1
                }
                attempt.folder.remove()
            }
            left -= trials.count
        }
    }
}
