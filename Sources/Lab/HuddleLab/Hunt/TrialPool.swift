import Huddle
import HuddleClient
import HuddleConsole

/// Performs trials side by side, as many at a time as the machine keeps up with.
struct TrialPool {
    /// A trial with its result, and the temporary folder of its logs and history.
    ///
    /// This is a class, because the optimized build garbled an index beside a result in a task group's tuple.
    final class Attempt: Sendable {
        let number: Int
        let trial: Trial
        let outcome: Result<Run, Failure>
        let folder: RunDirectory

        init(
            _ trial: Trial,
            number: Int,
            hosts: RemoteHosts?,
            scratch: RunDirectory,
            progress: @escaping @Sendable (String) -> Void
        ) async {
            let folder: RunDirectory = RunDirectory("\(scratch.path)/\(number)")
            (self.number, self.trial, self.folder) = (number, trial, folder)
            let outcome: Result<Run, Failure>
            do {
                outcome = .success(
                    try await trial.perform(hosts: hosts, folder: folder.path, progress: progress)
                )
            } catch {
                outcome = .failure(error)
            }
            self.outcome = outcome
        }

        var failures: [FailureSignature] { run?.failures ?? [] }

        func has(_ failure: FailureSignature) -> Bool { failures.contains(where: failure.matches) }

        fileprivate var run: Run? { try? outcome.get() }
    }

    /// The number of trials that the next batch should have.
    private(set) var width: Int
    /// How often a schedule must pass before it counts as harmless; only a simulation repeats exactly.
    let tries: Int
    private let widthLimit: Int
    private let progress: @Sendable (String) -> Void
    private let adapts: Bool
    private let hosts: RemoteHosts?
    private let scratch: RunDirectory
    private var count: Int = 0

    /// A fixed number of `jobs` turns the adaptation off; simulations run one at a time in any case.
    init(
        for experiment: Experiment,
        jobs: Int?,
        hosts: RemoteHosts?,
        scratch: RunDirectory,
        progress: @escaping @Sendable (String) -> Void
    ) {
        let isSimulated: Bool = experiment.backend == .simulated
        tries = isSimulated ? 1 : 3
        self.progress = progress
        widthLimit = isSimulated ? 1 : jobs ?? max(Parallel.cores * 9 / experiment.nodeCount, 1)
        width = min(jobs ?? Parallel.cores, widthLimit)
        (adapts, self.hosts, self.scratch) = (jobs == nil, hosts, scratch)
    }

    /// Returns the attempts in the order of the trials; throws only if it is interrupted.
    mutating func perform(
        _ trials: [Trial],
        status: String
    ) async throws(Failure) -> [Attempt] {
        let progress: @Sendable (String) -> Void = { [progress] in
            progress("\(status); \(trials.count) running, \($0)")
        }
        var attempts: [Attempt] = []
        var interruption: Failure?
        await withTaskGroup(of: Attempt.self) { [hosts, scratch, count] group in
            for (number, trial) in zip(count..., trials) {
                group.addTask {
                    await Attempt(
                        trial,
                        number: number,
                        hosts: hosts,
                        scratch: scratch,
                        progress: progress
                    )
                }
            }
            for await attempt in group {
                attempts.append(attempt)
                // Only one trial receives a signal.
                guard case .failure(let failure) = attempt.outcome, failure.code == "stopped" else {
                    continue
                }
                interruption = interruption ?? failure
                group.cancelAll()
            }
        }
        count += trials.count
        if let interruption { throw interruption }
        // A trial that could not even begin may have lacked processor time too.
        adapt(wasPunctual: attempts.allSatisfy { $0.run?.isPunctual == true }, load: trials.count)
        return attempts.sorted { $0.number < $1.number }
    }

    private mutating func adapt(wasPunctual: Bool, load: Int) {
        guard adapts else { return }
        if !wasPunctual {
            width = max(load * 2 / 3, 1)
        } else if load == width {
            width = min(width + (width + 1) / 2, widthLimit)
        }
    }
}
