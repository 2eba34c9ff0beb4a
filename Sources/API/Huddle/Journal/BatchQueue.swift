/// Collects the jobs of one turn of a node, and runs them together on another thread.
///
/// A thread switch for each job would cost about as much as the job. Confined to the node.
final class BatchQueue<Job: Sendable, Outcome: Sendable> {
    private let port: any EnginePort
    private let work: @Sendable (Job) -> Outcome
    private var pending: [Job] = []

    /// `work` may block.
    init(port: any EnginePort, work: @escaping @Sendable (Job) -> Outcome) {
        self.port = port
        self.work = work
    }

    /// Queues a job; the `finish` of a batch's first job then runs on the node for each one, in order.
    func add(_ job: Job, finish: @escaping (Job, Outcome) -> Void) {
        pending.append(job)
        guard pending.count == 1 else { return }
        port.spawn { _ in
            let jobs: [Job] = exchange(&self.pending, with: [])
            for (job, outcome) in zip(jobs, await Self.run(jobs, self.work)) {
                finish(job, outcome)
            }
        }
    }

    @concurrent
    private static func run(_ jobs: [Job], _ work: @Sendable (Job) -> Outcome) async -> [Outcome] {
        jobs.map(work)
    }
}
