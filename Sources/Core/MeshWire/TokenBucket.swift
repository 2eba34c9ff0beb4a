/// The steady rate and the burst that a ``TokenBucket`` allows.
package struct RateLimit: Hashable, Sendable {
    /// The nanoseconds in which a bucket gains one token.
    fileprivate let interval: Int64
    /// The tokens in a full bucket.
    fileprivate let burst: Int64

    package init(perSecond: Int, burst: Int) {
        precondition((1...1_000_000_000).contains(perSecond) && burst >= 1)
        interval = 1_000_000_000 / Int64(perSecond)
        self.burst = Int64(burst)
    }

    /// Creates a limit whose burst is the tokens of one second.
    package init(perSecond: Int) { self.init(perSecond: perSecond, burst: perSecond) }

    package var perSecond: Int { Int(1_000_000_000 / interval) }

    /// The time in which an empty bucket fills.
    package var fillTime: Duration { .nanoseconds(interval * burst) }
}

/// Enforces a ``RateLimit``; a new bucket is full.
///
/// It stores the time at which it is full again instead of a number of tokens, as the generic cell
/// rate algorithm does. So it needs no timer, and rounding errors do not add up.
package struct TokenBucket: Sendable {
    package let limit: RateLimit
    private var fullAt: Instant = .distantPast

    package init(_ limit: RateLimit) { self.limit = limit }

    /// Returns whether the bucket is as good as new.
    package func isFull(now: Instant) -> Bool { fullAt <= now }

    /// Returns whether `count` tokens are available.
    package func has(_ count: Int = 1, now: Instant) -> Bool { shortfall(count, now: now) <= 0 }

    /// Returns the time until a token is available, which is zero if one is.
    package func delay(now: Instant) -> Duration { .nanoseconds(max(shortfall(1, now: now), 0)) }

    /// Removes `count` tokens if all are available, and returns whether it did.
    package mutating func take(_ count: Int = 1, now: Instant) -> Bool {
        guard has(count, now: now) else { return false }
        charge(count, now: now)
        return true
    }

    /// Removes `count` tokens, even if that leaves the bucket in debt.
    package mutating func charge(_ count: Int = 1, now: Instant) {
        assert(count >= 0)
        fullAt = Instant(nanoseconds: max(fullAt, now).nanoseconds + limit.interval * Int64(count))
    }

    /// Returns the nanoseconds until `count` tokens are available; they are negative if there are more.
    private func shortfall(_ count: Int, now: Instant) -> Int64 {
        max(fullAt, now).nanoseconds - now.nanoseconds
            + limit.interval * (Int64(count) - limit.burst)
    }
}
