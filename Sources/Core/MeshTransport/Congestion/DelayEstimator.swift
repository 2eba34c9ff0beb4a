import MeshWire

/// Separates round-trip times into the path's base delay, queueing delay and noise. Times are in seconds.
struct DelayEstimator: Sendable {
    /// The samples of the current round trip.
    private struct Round: Sendable {
        var minimum: Double = .infinity
        var sum: Double = 0
        var count: Int = 0
    }

    /// The moving average of the samples.
    private(set) var smoothed: Double = 0.1
    /// How far the mean of a round lies above its minimum, on average.
    private(set) var jitter: Double = 0

    private var longMinimum: HalvedExtreme
    private var recentMinimum: HalvedExtreme
    /// The long minimum before the samples of this instant.
    private var settled: (minimum: Double, time: Instant) = (.infinity, .zero)
    /// A sample far below the long minimum that no later one has confirmed.
    private var outlier: (value: Double, time: Instant)?
    private var round: Round = Round()

    @inline(__always)
    init(now: Instant) { (longMinimum, recentMinimum) = (.least(from: now), .least(from: now)) }

    /// The round-trip time without a queue.
    @inline(__always)
    var base: Double { longMinimum.value.isFinite ? longMinimum.value : smoothed }

    /// How long packets wait in a queue, judging by the fastest of the last round trip.
    @inline(__always)
    var queueDelay: Double { recentMinimum.value.isFinite ? max(recentMinimum.value - base, 0) : 0 }

    /// The present round-trip time, which a pause of either process does not inflate.
    @inline(__always)
    var current: Double { min(smoothed, recentMinimum.value) }

    /// Records a sample, and returns whether it lowered the base noticeably.
    ///
    /// The base covers the last `memory` seconds. A process that stalls between reading its clock and
    /// its socket sees samples that are too short, so one more than `tolerance` below the base counts
    /// only once a sample of another instant confirms it.
    @inline(__always)
    mutating func record(_ sample: Double, tolerance: Double, memory: Double, now: Instant) -> Bool
    {
        let before: Double = longMinimum.value
        smoothed += (sample - smoothed) / (before.isFinite ? 8 : 1)
        if let value = confirm(sample, tolerance: tolerance, now: now) {
            longMinimum.note(value, window: memory, now: now)
        }
        recentMinimum.note(sample, window: smoothed, now: now)
        round.minimum = min(round.minimum, sample)
        round.sum += sample
        round.count += 1
        return before.isFinite && longMinimum.value < before - (before / 64 + 50e-6)
    }

    /// Ends a round trip, and returns its lowest sample's distance from the base, if it had a sample.
    mutating func endRound() -> Double? {
        defer { round = Round() }
        guard round.count > 0 else { return nil }
        if round.count > 1 {
            let spread: Double = round.sum / Double(round.count) - round.minimum
            jitter += (min(spread, max(0.15 * base, 0.002)) - jitter) / 16
        }
        return round.minimum - base
    }

    /// Returns the value with which a sample counts towards the base, or `nil` if it needs confirmation.
    @inline(__always)
    private mutating func confirm(_ sample: Double, tolerance: Double, now: Instant) -> Double? {
        if settled.time != now { settled = (longMinimum.value, now) }
        guard settled.minimum.isFinite, sample < settled.minimum - tolerance else { return sample }
        if let outlier, outlier.time != now, now.seconds(since: outlier.time) < 1 {
            return max(sample, outlier.value)
        }
        outlier = (sample, now)
        return nil
    }
}
