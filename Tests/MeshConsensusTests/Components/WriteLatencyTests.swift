import MeshWire
import Testing

@testable import MeshConsensus

@Suite("Estimating a disk's latency") struct WriteLatencyTests {
    private let start = Instant.zero + .seconds(100)

    @Test("a slow write outlasts the fast ones after it, and is forgotten in the end")
    func slowWrite() {
        var latency = WriteLatency()
        latency.record(.milliseconds(500), now: start)
        latency.record(.milliseconds(2), now: start + .seconds(1))
        #expect(latency.estimate(now: start + .seconds(14)) == .milliseconds(500))
        #expect(latency.estimate(now: start + .seconds(15)) == .zero)
    }

    @Test("a stall counts in full for five seconds, and then as a slow write")
    func stall() {
        var latency = WriteLatency()
        latency.record(.seconds(4), now: start)
        #expect(latency.estimate(now: start + .seconds(4)) == .seconds(4))
        #expect(latency.estimate(now: start + .seconds(5)) == Timeout.stalledWrite)
        #expect(latency.estimate(now: start + .seconds(18)) == .zero)
    }

    @Test("a disk whose every write stalls is not taken for a faster one")
    func repeatedStalls() {
        var (latency, now) = (WriteLatency(), start)
        for milliseconds in [2000, 1900, 1800, 1700, 1600, 1500, 1400] {
            now += .milliseconds(milliseconds)
            latency.record(.milliseconds(milliseconds), now: now)
            #expect(latency.estimate(now: now + .seconds(4)) >= .milliseconds(milliseconds))
        }
    }
}
