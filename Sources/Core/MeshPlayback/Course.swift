import MeshTimeline
import MeshWire

/// A timeline as one player has to follow it: positions of its own copy at instants of its own clock.
struct Course: Hashable, Sendable {
    /// What everybody follows.
    var timeline: Timeline
    /// The session's clock.
    var clock: ClockMap
    /// What holds for this participant alone.
    var settings: PlayerFollower.Settings

    /// When the player has to be at the timeline's own position.
    var start: Instant { clock.local(at: timeline.at) - settings.outputLatency }

    /// Where the player has to be; before ``start`` the line runs on backwards.
    func position(at instant: Instant) -> Int64 {
        let elapsed = clock.session(at: instant + settings.outputLatency) - timeline.at
        return settings.own(timeline.itemTime)
            + Self.scale(elapsed.wholeNanoseconds, by: Int64(timeline.rate), over: Self.million)
    }

    /// When the player has to be at a position of its copy.
    func instant(of position: Int64) -> Instant {
        let way = position - settings.own(timeline.itemTime)
        let elapsed = Self.scale(way, by: Self.million, over: Int64(timeline.rate))
        return clock.local(at: timeline.at + .nanoseconds(elapsed)) - settings.outputLatency
    }

    private static let million: Int64 = 1_000_000
    /// More than a year; sixteen times of it still fit.
    static let longest: Int64 = 1 << 55

    /// `value · factor / divisor`, for a quotient of at most 16.
    private static func scale(_ value: Int64, by factor: Int64, over divisor: Int64) -> Int64 {
        let bounded = min(max(value, -longest), longest)
        return divisor.dividingFullWidth(bounded.multipliedFullWidth(by: factor)).quotient
    }
}

extension PlayerFollower.Settings {
    /// A position that all participants know, in this one's copy.
    func own(_ itemTime: Int64) -> Int64 { itemTime + shift }

    /// A position of this participant's copy, as all know it.
    package func common(_ position: Int64) -> Int64 {
        let itemTimes = Timeline.itemTimes
        return min(max(position - shift, itemTimes.lowerBound), itemTimes.upperBound)
    }

    private var shift: Int64 {
        min(max(offset.wholeNanoseconds, -Course.longest), Course.longest)
    }
}
