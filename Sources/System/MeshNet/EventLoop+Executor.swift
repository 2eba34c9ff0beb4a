// The loop as an executor: of tasks that prefer it (SE-0417) and of actors (SE-0392).

extension EventLoop: TaskExecutor {
    package func enqueue(_ job: consuming ExecutorJob) {
        core.enqueue(.task(UnownedJob(job)))
    }

    package func asUnownedTaskExecutor() -> UnownedTaskExecutor {
        unsafe UnownedTaskExecutor(ordinary: self)
    }

    /// What an actor of this loop names as its executor.
    package func asUnownedSerialExecutor() -> UnownedSerialExecutor {
        unsafe actors.asUnownedSerialExecutor()
    }
}

extension EventLoop {
    /// Wraps `body` as a handler of this loop; `actor` must have the loop as its executor, and is held weakly.
    ///
    /// The cast is that of `assumeIsolated`, made once instead of with two checks and an allocation per call.
    /// It is safe because only the thread that has the loop calls its handlers.
    package func handler<Owner: Actor>(
        for actor: Owner,
        _ body: @escaping @Sendable (isolated Owner) -> Void
    ) -> @Sendable () -> Void {
        typealias Call = @Sendable (Owner) -> Void
        let call: Call = unsafe unsafeBitCast(body, to: Call.self)
        return { [weak actor] in
            if let actor { call(actor) }
        }
    }
}

/// The loop as its actors see it.
///
/// It is another object than the one that tasks prefer, so that each job says whose it is. A task's runs outside
/// every actor, as the runtime expects it to: run in an actor's name, each `await` in it would come back by a
/// job of its own.
final class ActorExecutor: SerialExecutor {
    private let core: any LoopBackend

    init(_ core: any LoopBackend) { self.core = core }

    func enqueue(_ job: consuming ExecutorJob) {
        core.enqueue(.actor(UnownedJob(job)))
    }

    func asUnownedSerialExecutor() -> UnownedSerialExecutor {
        unsafe UnownedSerialExecutor(ordinary: self)
    }

    /// Whether the caller may touch what belongs to actors of this loop: the thread decides.
    func isIsolatingCurrentContext() -> Bool? { core.isCurrent }

    func checkIsolated() {
        precondition(core.isCurrent, "expected to be running on the event loop's thread")
    }
}

/// A job of the loop: a piece of an actor's work or of a task that prefers the loop, or a closure.
package enum LoopJob: Sendable {
    case actor(UnownedJob)
    case task(UnownedJob)
    case closure(@Sendable () -> Void)
}

/// How the thread of a loop runs a job in the name of its loop.
///
/// The references are unowned, which is safe because they are used while a job runs, and the job's
/// actor or task keeps the loop.
@safe package struct JobRunner: Sendable {
    private let serial: UnownedSerialExecutor
    private let task: UnownedTaskExecutor

    init(_ loop: EventLoop) {
        unsafe serial = loop.asUnownedSerialExecutor()
        unsafe task = loop.asUnownedTaskExecutor()
    }

    package func run(_ job: LoopJob) {
        switch job {
        case .actor(let job): unsafe job.runSynchronously(isolatedTo: serial, taskExecutor: task)
        case .task(let job): unsafe job.runSynchronously(on: task)
        case .closure(let body): body()
        }
    }
}
