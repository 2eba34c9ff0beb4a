import MeshSession
import MeshWire

/// Keeps one kind of request within the rate that the leader enforces.
struct RateLimiter {
    private let pace: Pace
    private var usedUntil: Instant = .zero

    init(_ pace: Pace) { self.pace = pace }

    /// Reserves the next slot and returns the time until then, or `nil` if that exceeds `limit`.
    mutating func reserve(within limit: Duration, now: Instant) -> Duration? {
        let wait: Duration = pace.next(after: usedUntil) - now
        guard wait <= limit else { return nil }
        usedUntil = pace.taking(usedUntil, at: now)
        return wait
    }

    /// Takes a slot that is free now.
    mutating func take(_ requests: String, now: Instant) throws(HuddleError) {
        guard reserve(within: .zero, now: now) == nil else { return }
        throw HuddleError(
            .tooFast,
            "too many \(requests): the limit is \(pace.perSecond) per second for each node"
        )
    }
}
