import Huddle
import HuddleConsole

/// Removes random faults from a finding for as long as the same failure happens.
struct Shrinker {
    private(set) var finding: Finding
    private let experiment: Experiment
    private var pool: TrialPool

    init(_ finding: Finding, of experiment: Experiment, pool: TrialPool) {
        self.finding = finding
        self.experiment = experiment
        self.pool = pool
    }

    /// Shrinks the schedule, and then measures how reliably it fails.
    mutating func run() async throws(Failure) {
        while try await shrink() {}
        var left: Int = experiment.backend == .simulated ? 1 : 5
        while left > 0 {
            let count: Int = min(left, pool.width)
            let failed: Int = try await countFailures(
                of: finding.trial,
                in: count,
                status: "replaying the smallest schedule"
            )
            try finding.addReplays(count, failed: failed)
            left -= count
        }
    }

    /// Tries parts of the schedule, the smallest first, and returns whether one had the failure.
    private mutating func shrink() async throws(Failure) -> Bool {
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
            waiting += repeatElement(trials, count: pool.tries).joined()
        }
        while !waiting.isEmpty {
            let attempts: [TrialPool.Attempt] = try await pool.perform(
                Array(waiting.prefix(pool.width)),
                status:
                    "seed \(finding.trial.seed) fails; shrinking, faults left: \(finding.faults.count)"
            )
            defer { for attempt in attempts { attempt.folder.remove() } }
            waiting.removeFirst(attempts.count)
            for attempt in attempts where attempt.has(finding.signature) {
                guard try await failsAgain(attempt.trial) else { continue }
                try finding.adopt(attempt)
                return true
            }
        }
        return false
    }

    /// Whether a failure repeats; a single one may come from a stall of the machine, and not from the schedule.
    private mutating func failsAgain(_ trial: Trial) async throws(Failure) -> Bool {
        guard pool.tries > 1 else { return true }
        let count: Int = min(pool.width, pool.tries)
        for _ in stride(from: 0, to: pool.tries, by: count)
        where try await countFailures(of: trial, in: count, status: "repeating a smaller schedule")
            > 0
        {
            return true
        }
        return false
    }

    private mutating func countFailures(
        of trial: Trial,
        in count: Int,
        status: String
    ) async throws(Failure) -> Int {
        let attempts: [TrialPool.Attempt] = try await pool.perform(
            Array(repeating: trial, count: count),
            status: status
        )
        for attempt in attempts { attempt.folder.remove() }
        return attempts.count { [finding] in $0.has(finding.signature) }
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
}
