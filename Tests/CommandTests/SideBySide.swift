import Foundation
import Testing

/// Gives each test a thread of its own, so that tests that wait for processes do not hold up the others.
///
/// Swift's shared pool has only one thread for each core.
struct SideBySide: SuiteTrait, TestTrait, TestScoping {
    /// More tests at a time would compete for the cores, and their nodes would time out.
    fileprivate static let slotCount = testsPerCore * ProcessInfo.processInfo.activeProcessorCount
    /// A sanitized node needs several times the processor time.
    private static let testsPerCore =
        ProcessInfo.processInfo.environment["TSAN_OPTIONS"] == nil ? 3 : 1
    private static let slots = Slots(count: slotCount)

    /// The number of slots that a test occupies.
    fileprivate let weight: Int

    var isRecursive: Bool { true }

    /// The scope is the whole function, because the time limit of a case must not include the wait for a slot.
    func scopeProvider(for test: Test, testCase: Test.Case?) -> Self? {
        !test.isSuite && testCase == nil ? self : nil
    }

    func provideScope(
        for test: Test,
        testCase: Test.Case?,
        performing function: @concurrent @Sendable () async throws -> Void
    ) async throws {
        await Self.slots.acquire(weight)
        defer { Task { await Self.slots.release(weight) } }
        try await withTaskExecutorPreference(ThreadExecutor()) { try await function() }
    }
}

extension Trait where Self == SideBySide {
    static var sideBySide: Self { Self(weight: 1) }

    /// For tests that need all cores.
    static var alone: Self { Self(weight: Self.slotCount) }
}

/// Runs jobs on a serial queue, which gets a thread however many others are blocked.
private final class ThreadExecutor: TaskExecutor {
    private let queue = DispatchQueue(label: "test")

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        queue.async { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}

/// A counting semaphore for tasks.
private actor Slots {
    private var free: Int
    private var waiters: [(count: Int, continuation: CheckedContinuation<Void, Never>)] = []

    init(count: Int) { free = count }

    func acquire(_ count: Int) async {
        await withCheckedContinuation { continuation in
            waiters.append((count, continuation))
            release(0)
        }
    }

    func release(_ count: Int) {
        free += count
        while let next = waiters.first, next.count <= free {
            free -= next.count
            waiters.removeFirst().continuation.resume()
        }
    }
}
