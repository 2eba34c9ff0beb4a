import MeshWire

/// Periods in which a link drops everything.
///
/// Unlike burst loss, they depend on time, not on traffic.
package struct Outages: Hashable, Sendable {
    /// The percentage of time that a link is down, below 100.
    package var percent: Int
    /// The mean length of an outage.
    package var mean: Duration

    package init(percent: Int, mean: Duration) {
        self.percent = percent
        self.mean = mean
    }

    /// One link's alternating down and up periods.
    struct Periods {
        let stream: DrawStream
        var end: Instant
        var count: UInt64 = 0

        mutating func isDown(at now: Instant, _ outages: Outages) -> Bool {
            while end <= now {
                let mean: Double = Double(outages.mean.wholeNanoseconds)
                let share: Double = Double(max(1, min(99, outages.percent)))
                let length: Double = count.isMultiple(of: 2) ? mean : mean * (100 - share) / share
                end += .nanoseconds(Int64(max(2 * length * stream.unit(count), 100_000)))
                count += 1
            }
            return !count.isMultiple(of: 2)
        }
    }
}
