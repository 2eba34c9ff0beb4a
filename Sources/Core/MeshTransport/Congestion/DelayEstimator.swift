import MeshWire

/// Separates round-trip times into the path's base delay, queueing delay and noise, all in seconds.
///
/// On an even path, the base is the lowest sample. On a noisy one, that sample was a lucky one, which
/// packets that keep their order never match once they follow each other closely. There the base is the
/// usual minimum of a round at the best of times.
struct DelayEstimator: Sendable {
    /// The samples of the current round trip.
    private struct Round: Sendable {
        var minimum: Double = .infinity
        var sum: Double = 0
        var count: Int = 0
    }

    /// The number of rounds over which the usual minimum is averaged.
    private static let usualRounds: Double = 12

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
    private var reversals: NoiseEstimator
    /// The moving average of the rounds' minima, and its lowest value in 30 seconds.
    private var usual: (minimum: Double, rounds: Double, lowest: HalvedExtreme)
    /// How far the base lies above the long minimum.
    private var offset: Double = 0

    @inline(__always)
    init(now: Instant) {
        (longMinimum, recentMinimum) = (.least(from: now), .least(from: now))
        (reversals, usual) = (NoiseEstimator(now: now), (0, 0, .least(from: now)))
    }

    /// How much the rounds' minima vary at random; zero on an even path.
    @inline(__always)
    var noise: Double { reversals.value }

    /// The delay above the base that noise alone can explain.
    @inline(__always)
    var noiseAllowance: Double { 4 * noise + min(jitter / 2, 4 * noise) }

    /// The round-trip time without a queue.
    @inline(__always)
    var base: Double { longMinimum.value.isFinite ? longMinimum.value + offset : smoothed }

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
    ///
    /// Variation of up to `resolution` comes from the size of packets, and is no noise.
    mutating func endRound(resolution: Double, now: Instant) -> Double? {
        defer { round = Round() }
        guard round.count > 0 else { return nil }
        if round.count > 1 {
            let spread: Double = round.sum / Double(round.count) - round.minimum
            jitter += (min(spread, max(0.15 * base, 0.002)) - jitter) / 16
        }
        reversals.record(round.minimum, resolution: resolution, now: now)
        updateOffset(now: now)
        return round.minimum - base
    }

    /// The usual minimum may include a standing queue, so the noise bounds how far it can raise the base.
    private mutating func updateOffset(now: Instant) {
        usual.rounds = min(usual.rounds + 1, Self.usualRounds)
        usual.minimum += (round.minimum - usual.minimum) / usual.rounds
        if usual.rounds == Self.usualRounds {
            usual.lowest.note(usual.minimum, window: 30, now: now)
        }
        let distance: Double = min(usual.minimum, usual.lowest.value) - longMinimum.value
        offset = max(min(distance, 5 * reversals.peak), 0)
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
