package import MeshWire

/// How a session's clock goes beside this node's own: a line through one point.
///
/// `session(t) = base + (t − origin) · (1 + slope)`, with `t` of the node's own clock
/// (`50-journal-and-playback.md` B2). The leader of the room is the reference, so its slope is 0.
package struct ClockMap: Hashable, Sendable {
    /// How often the clock stepped, as this node saw it: after a step, who follows it looks where it is.
    package var generation: UInt32
    /// A point on the node's own clock.
    package var origin: Instant
    /// The session's instant at ``origin``.
    package var base: SessionInstant
    /// How much faster the session's clock goes, in parts of a thousand million.
    package let slope: Int64
    /// How far the true instant may be from this one.
    package var uncertainty: Duration

    package init(
        generation: UInt32,
        origin: Instant,
        base: SessionInstant,
        slope: Int64 = 0,
        uncertainty: Duration = .zero
    ) {
        self.generation = generation
        self.origin = origin
        self.base = base
        self.slope = min(max(slope, -Self.slopeLimit), Self.slopeLimit)
        self.uncertainty = uncertainty
    }

    /// The largest slope either way, 1 in 1,000: clocks that differ by more are broken.
    package static let slopeLimit: Int64 = 1_000_000

    /// The session's instant at an instant of the node's own clock.
    package func session(at instant: Instant) -> SessionInstant {
        let elapsed = instant - origin
        return base + elapsed + Self.part(slope, of: elapsed)
    }

    /// The instant of the node's own clock at which the session's clock shows `instant`; rounded up, so that what is
    /// due then is due.
    package func local(at instant: SessionInstant) -> Instant {
        // Beyond a hundred years nothing is due, and the quotient below would not fit.
        let most: Int64 = 1 << 61
        let elapsed = min(max((instant - base).wholeNanoseconds, -most), most)
        let (quotient, remainder) = Self.scale(elapsed, by: Self.unit, over: Self.unit + slope)
        return origin + .nanoseconds(quotient + (remainder > 0 ? 1 : 0))
    }

    private static let unit: Int64 = 1_000_000_000

    /// `slope` thousand-millionths of a duration.
    private static func part(_ slope: Int64, of duration: Duration) -> Duration {
        .nanoseconds(scale(duration.wholeNanoseconds, by: slope, over: unit).quotient)
    }

    /// `value · factor / divisor`, of which the factor is at most a little more than the divisor.
    private static func scale(
        _ value: Int64,
        by factor: Int64,
        over divisor: Int64
    ) -> (quotient: Int64, remainder: Int64) {
        divisor.dividingFullWidth(value.multipliedFullWidth(by: factor))
    }
}
