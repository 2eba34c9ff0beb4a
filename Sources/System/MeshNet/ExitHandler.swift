import MeshWire
import Synchronization

/// Runs one piece of asynchronous work when the process exits normally.
package enum ExitHandler {
    private struct Work {
        let process: Int32
        let executor: any TaskExecutor
        let body: @Sendable () async -> Void
    }

    private static let timeout: Duration = .seconds(2)
    private static let work: Mutex<Work?> = Mutex(nil)
    private static let isDone: Atomic<Bool> = Atomic(false)

    /// Replaces the work.
    ///
    /// It needs an executor with its own thread, because the exit blocks the calling one.
    package static func set(
        on executor: any TaskExecutor,
        _ body: @escaping @Sendable () async -> Void
    ) {
        let next = Work(process: currentProcess(), executor: executor, body: body)
        if work.withLock({ exchange(&$0, with: next) }) == nil { callAtExit { ExitHandler.run() } }
    }

    private static func run() {
        // A forked child has none of the threads.
        guard let work = work.withLock({ $0 }), work.process == currentProcess() else { return }
        Task.detached(executorPreference: work.executor) {
            await work.body()
            isDone.store(true, ordering: .releasing)
        }
        let deadline: Instant = SystemClock.now() + timeout
        while !isDone.load(ordering: .acquiring), SystemClock.now() < deadline {
            sleepThread(microseconds: 1000)
        }
    }
}
