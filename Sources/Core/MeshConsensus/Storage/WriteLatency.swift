import MeshWire

/// Estimates how long the next disk write may take, from the slowest recent ones.
///
/// Timeouts are multiples of the estimate. A slow disk is remembered for long, because an idle room
/// writes seldom. A stall counts in full only briefly, or it would delay elections for minutes.
struct WriteLatency: Sendable {
    /// The duration of a write, until it expires.
    private struct Sample: Sendable {
        var time: Duration = .zero
        var expiry: Instant = .zero

        func value(now: Instant) -> Duration { now < expiry ? time : .zero }
    }

    private var slowest: Sample = Sample()
    private var lastStall: Sample = Sample()

    func estimate(now: Instant) -> Duration {
        max(slowest.value(now: now), lastStall.value(now: now))
    }

    /// Records a write that has just ended.
    mutating func record(_ time: Duration, now: Instant) {
        let capped: Duration = min(time, Timeout.stalledWrite)
        if capped >= slowest.value(now: now) {
            slowest = Sample(time: capped, expiry: now + Timeout.slowWriteLifetime + capped * 20)
        }
        if time > capped { lastStall = Sample(time: time, expiry: now + Timeout.slowWriteLifetime) }
    }
}
