import MeshWire
import Testing

@testable import MeshTransport

@Suite("Base delay, queueing delay and noise")
struct DelayEstimatorTests {
    private struct Path {
        var delays = DelayEstimator(now: .zero)
        var now = Instant.zero

        /// Records the samples of one round of 10 ms, in milliseconds; returns whether the base fell.
        @discardableResult
        mutating func round(_ samples: Double...) -> Bool {
            var fell = false
            for sample in samples {
                now += .milliseconds(10) / samples.count
                fell = delays.record(sample / 1000, tolerance: 0.002, memory: 30, now: now) || fell
            }
            _ = delays.endRound()
            return fell
        }
    }

    private func isNear(_ seconds: Double, _ milliseconds: Double, within: Double = 0.01) -> Bool {
        abs(seconds * 1000 - milliseconds) < within
    }

    @Test("a lasting rise is a queue, until the base forgets what was before")
    func queue() {
        var path = Path()
        for _ in 0..<20 { path.round(10) }
        for _ in 0..<20 { path.round(14) }
        #expect(isNear(path.delays.base, 10) && isNear(path.delays.queueDelay, 4))
        for _ in 0..<3000 { path.round(14) }
        #expect(isNear(path.delays.base, 14) && path.delays.queueDelay == 0)
    }

    @Test("a sample far below the base counts only once another confirms it")
    func outlier() {
        var path = Path()
        path.round(10)
        #expect(path.round(1) == false && isNear(path.delays.base, 10))
        #expect(path.round(5) == true && isNear(path.delays.base, 5))
    }

    @Test("the spread within rounds is jitter, and no queue")
    func jitter() {
        var path = Path()
        for _ in 0..<200 { path.round(10, 12) }
        #expect(isNear(path.delays.jitter, 1) && isNear(path.delays.queueDelay, 0))
    }
}
