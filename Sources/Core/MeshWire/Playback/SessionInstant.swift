/// A point on a session's clock, which all members of a room share, in nanoseconds.
///
/// The leader's clock is the reference; every other node keeps an estimate of it (`50-journal-and-playback.md`
/// B2). An ``Instant`` of one node means nothing to another, so what is replicated names instants of this kind.
public struct SessionInstant: Hashable, Comparable, Sendable, BitwiseCopyable {
    /// Nanoseconds since the clock's origin.
    public var nanoseconds: Int64

    /// The instant `nanoseconds` after the clock's origin.
    public init(nanoseconds: Int64) {
        self.nanoseconds = nanoseconds
    }

    /// Later than every instant that is due.
    public static let distantFuture = SessionInstant(nanoseconds: .max)

    /// The instant `duration` later, saturated at the ends of the clock.
    public static func + (instant: SessionInstant, duration: Duration) -> SessionInstant {
        SessionInstant(
            nanoseconds: (Instant(nanoseconds: instant.nanoseconds) + duration).nanoseconds
        )
    }

    /// The instant `duration` earlier, saturated at the ends of the clock.
    public static func - (instant: SessionInstant, duration: Duration) -> SessionInstant {
        SessionInstant(
            nanoseconds: (Instant(nanoseconds: instant.nanoseconds) - duration).nanoseconds
        )
    }

    /// The time from `earlier` to `later`, negative if they stand the other way round.
    public static func - (later: SessionInstant, earlier: SessionInstant) -> Duration {
        Instant(nanoseconds: later.nanoseconds) - Instant(nanoseconds: earlier.nanoseconds)
    }

    /// Whether `left` is earlier than `right`.
    public static func < (left: SessionInstant, right: SessionInstant) -> Bool {
        left.nanoseconds < right.nanoseconds
    }
}
