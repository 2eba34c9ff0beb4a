import MeshWire
import Testing

@testable import MeshTransport

@Suite("Base delay, queueing delay and noise")
struct DelayEstimatorTests {
    private struct Path {
        var delays = DelayEstimator(now: .zero)
        var now = Instant.zero
        var resolution = 0.0

        /// Records the samples of one round of 10 ms, in milliseconds; returns whether the base fell.
        @discardableResult
        mutating func round(_ samples: Double...) -> Bool {
            var fell = false
            for sample in samples {
                now += .milliseconds(10) / samples.count
                fell = delays.record(sample / 1000, tolerance: 0.002, memory: 30, now: now) || fell
            }
            _ = delays.endRound(resolution: resolution, now: now)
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
        #expect(path.round(5) == true && isNear(path.delays.base, 5, within: 0.1))
    }

    @Test("minima that vary at random are noise, and the base is their usual value")
    func noise() {
        var (path, random) = (Path(), SeededGenerator(seed: 1))
        for _ in 0..<500 { path.round(8 + 4 * random.unit()) }
        #expect(isNear(path.delays.noise, 0.7, within: 0.4))
        #expect(isNear(path.delays.base, 9.5, within: 0.5))
        // A queue on top of the noise still shows.
        for _ in 0..<500 { path.round(18 + 4 * random.unit()) }
        #expect(path.delays.queueDelay > 0.008 && path.delays.noiseAllowance < 0.005)
    }

    @Test(
        "a queue that rises and falls, a single spike and the steps of whole packets are no noise"
    )
    func noNoise() {
        var path = Path()
        path.resolution = 0.0001
        for step in 0..<200 { path.round(10 + Double(abs(step % 20 - 10))) }
        for sample in [10.0, 10, 40, 10, 10] { path.round(sample) }
        for step in 0..<200 { path.round(10 + 0.09 * Double(step % 2)) }
        #expect(path.delays.noiseAllowance == 0 && isNear(path.delays.base, 10))
    }

    @Test("the spread within rounds is jitter, and no queue")
    func jitter() {
        var path = Path()
        for _ in 0..<200 { path.round(10, 12) }
        #expect(isNear(path.delays.jitter, 1) && isNear(path.delays.queueDelay, 0))
    }
}
