import MeshWire

/// Random periods in which a link drops everything, as a function of time alone.
///
/// One outage starts at a random point of each interval, and lasts up to twice the mean length.
package struct OutagePattern: Hashable, Sendable {
    /// The mean length of an outage; key `outage`.
    package let length: Duration
    /// The mean time from the start of one outage to the start of the next; key `every`.
    package let interval: Duration

    /// Creates a pattern, or returns `nil` unless the length is between zero and the interval.
    package init?(length: Duration, interval: Duration) {
        guard length.wholeNanoseconds > 0, length < interval else { return nil }
        (self.length, self.interval) = (length, interval)
    }

    /// Returns whether the link whose random numbers come from `stream` is down at `now`.
    func covers(_ now: Instant, _ stream: DrawStream) -> Bool {
        let period: UInt64 = UInt64(interval.wholeNanoseconds)
        let share: Double = Double(length.wholeNanoseconds) / Double(period)
        let (slot, rest): (UInt64, UInt64) = UInt64(bitPattern: now.nanoseconds)
            .quotientAndRemainder(dividingBy: period)
        // If the link is mostly down, the gaps are drawn instead, so that no period spans three slots.
        let longest: Double = 2 * min(share, 1 - share)
        func isInPeriod(slotsAgo: UInt64) -> Bool {
            let draw: UInt64 = (slot &- slotsAgo) &* 2
            let age: Double = Double(rest) / Double(period) + Double(slotsAgo) - stream.unit(draw)
            return age >= 0 && age < longest * stream.unit(draw &+ 1)
        }
        return (isInPeriod(slotsAgo: 0) || isInPeriod(slotsAgo: 1)) != (share > 0.5)
    }
}
