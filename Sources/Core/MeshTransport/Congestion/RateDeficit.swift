import MeshWire

/// Tracks how much of its recent rate a flow has lost.
struct RateDeficit: Sendable {
    /// The lost share of the best rate of the last 5 to 10 seconds, beyond the tenth by which it varies anyway.
    private(set) var value: Double = 0
    private var average: Double = 0
    private var best: HalvedExtreme

    @inline(__always)
    init(now: Instant) { best = .greatest(from: now) }

    /// Records the positive rate of a round in which the window was the limit.
    mutating func record(_ rate: Double, now: Instant) {
        average += (rate - average) / 16
        best.note(average, window: 10, now: now)
        value = max(0.9 - average / best.value, 0)
    }
}
