import MeshWire

/// Measures the part of a path's delay that changes at random from one round trip to the next.
///
/// A queue grows and shrinks over several rounds, whereas noise reverses its direction in two rounds
/// of three. So only reversals count, each by the smaller of its two steps. Times are in seconds.
struct NoiseEstimator: Sendable {
    /// A larger reversal is a pause, not noise.
    private static let largestStep: Double = 0.01

    /// The mean size of the latest reversals, less what whole packets explain.
    private(set) var value: Double = 0
    private var average: Double = 0
    private var greatest: HalvedExtreme
    private var previous: (older: Double, newer: Double) = (.nan, .nan)

    @inline(__always)
    init(now: Instant) { greatest = .greatest(from: now) }

    /// The greatest value of the last 15 to 30 seconds.
    var peak: Double { greatest.value }

    /// Records the lowest sample of a round; reversals of up to `resolution` are no noise.
    mutating func record(_ minimum: Double, resolution: Double, now: Instant) {
        let steps: (Double, Double) = (previous.newer - previous.older, minimum - previous.newer)
        previous = (previous.newer, minimum)
        let reversal: Double = steps.0 * steps.1 < 0 ? min(abs(steps.0), abs(steps.1)) : 0
        // A single spike moves the average little, while lasting noise raises it by a third each round.
        average += (min(reversal, Self.largestStep, 4 * average + 50e-6) - average) / 8
        value = max(average - resolution, 0)
        greatest.note(value, window: 30, now: now)
    }
}
