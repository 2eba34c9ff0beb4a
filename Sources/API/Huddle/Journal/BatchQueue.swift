/// Collects the jobs of one turn of a node, and runs them together on another thread.
///
/// A thread switch for each job would cost about as much as the job. Confined to the node.
final class BatchQueue<Job: Sendable, Outcome: Sendable> {
    private let work: @Sendable (Job) -> Outcome
    private let finish: (Job, Outcome, isolated Node) -> Void
    private var pending: [Job] = []

    /// `work` may block; `finish` then runs on the node, in the order of each batch.
    init(
        work: @escaping @Sendable (Job) -> Outcome,
        finish: @escaping (Job, Outcome, isolated Node) -> Void
    ) {
        (self.work, self.finish) = (work, finish)
    }

    func add(_ job: Job, on node: isolated Node) {
        pending.append(job)
        guard pending.count == 1 else { return }
        Task {
            let jobs: [Job] = exchange(&pending, with: [])
            for (job, outcome) in zip(jobs, await Self.run(jobs, work)) {
                finish(job, outcome, node)
            }
        }
    }

    @concurrent
    private static func run(_ jobs: [Job], _ work: @Sendable (Job) -> Outcome) async -> [Outcome] {
        jobs.map(work)
    }
}
