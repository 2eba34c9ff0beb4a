import MeshWire

/// A duration in the packet path, where the 128 bits of `Duration` are too slow.
typealias Nanoseconds = Int64

extension Nanoseconds {
    static var millisecond: Nanoseconds { 1_000_000 }
    static var second: Nanoseconds { 1_000_000_000 }

    var inSeconds: Double { Double(self) / 1e9 }
    var duration: Duration { .nanoseconds(self) }
}

extension Instant {
    /// The same as `distantFuture`, without a call into its module.
    static var never: Instant { Instant(nanoseconds: .max) }

    func adding(_ time: Nanoseconds) -> Instant { Instant(nanoseconds: nanoseconds + time) }
    func since(_ earlier: Instant) -> Nanoseconds { nanoseconds - earlier.nanoseconds }
    func seconds(since earlier: Instant) -> Double { since(earlier).inSeconds }
}

/// Estimates the round-trip time and its variation (RFC 9002, section 5).
struct RoundTripEstimator: Sendable {
    /// Longer than any LAN's, and shorter than the 333 ms of RFC 9002.
    static var initial: Nanoseconds { 100 * .millisecond }

    private(set) var latest: Nanoseconds = 0
    private(set) var smoothed: Nanoseconds = initial
    private(set) var variation: Nanoseconds = initial / 2
    private(set) var hasSample: Bool = false
    /// The minima of two periods of five seconds.
    private var minima: (current: Nanoseconds, previous: Nanoseconds) = (
        3600 * .second, 3600 * .second
    )
    private var periodStart: Instant = .zero

    /// The shortest sample of the last 5 to 10 seconds.
    var minimum: Nanoseconds { hasSample ? min(minima.current, minima.previous) : smoothed }

    /// Takes a sample; `delay` is how long the peer says it waited, already capped.
    mutating func update(_ sample: Nanoseconds, delay: Nanoseconds, now: Instant) {
        latest = max(sample, 1)
        if now.since(periodStart) > 5 * .second {
            (minima, periodStart) = ((latest, hasSample ? minima.current : latest), now)
        }
        minima.current = min(minima.current, latest)
        guard exchange(&hasSample, with: true) else {
            return (smoothed, variation) = (latest, latest / 2)
        }
        let adjusted: Nanoseconds = latest - delay >= minimum ? latest - delay : latest
        variation = (variation * 3 + abs(smoothed - adjusted)) / 4
        smoothed = (smoothed * 7 + adjusted) / 8
    }

    func probeTimeout(peerDelay: Nanoseconds) -> Nanoseconds {
        smoothed * 3 / 2 + max(variation * 4, .millisecond) + peerDelay
    }
}
