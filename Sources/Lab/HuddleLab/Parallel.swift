import Foundation
import Synchronization

/// Distributes numbered jobs over threads.
package enum Parallel {
    /// The number of usable processor cores.
    package static let cores: Int = max(1, ProcessInfo.processInfo.activeProcessorCount)

    /// Does the work of each number in `range` on `jobs` threads, and hands the results out in order,
    /// to the end or to the one that `isLast`.
    package static func inOrder<Result: Sendable>(
        _ range: ClosedRange<UInt64>,
        jobs: Int,
        _ work: @escaping @Sendable (UInt64) -> Result,
        isLast: (Result) -> Bool = { _ in false },
        body: (Result) -> Void
    ) {
        let shared = Mutex(Progress<Result>(next: range.lowerBound))
        let ready = DispatchSemaphore(value: 0)
        for index in 0..<jobs {
            let thread = Thread {
                while let number = shared.withLock({ $0.take(range.upperBound) }) {
                    let result = work(number)
                    shared.withLock { $0.done[number] = result }
                    ready.signal()
                }
            }
            thread.name = "sim-\(index)"
            thread.stackSize = 8 << 20
            thread.start()
        }
        for number in range {
            var result = shared.withLock { $0.done.removeValue(forKey: number) }
            while result == nil {
                ready.wait()
                result = shared.withLock { $0.done.removeValue(forKey: number) }
            }
            guard let result else { continue }
            body(result)
            // The threads that still run end with the process.
            if isLast(result) { return }
        }
    }

    private struct Progress<Result> {
        var next: UInt64
        var done: [UInt64: Result] = [:]
        var isExhausted = false

        mutating func take(_ last: UInt64) -> UInt64? {
            guard !isExhausted, next <= last else { return nil }
            defer { if next == last { isExhausted = true } else { next += 1 } }
            return next
        }
    }
}
