import MeshWire

/// Repeats an unanswered request with exponential backoff.
struct RetryTimer: Sendable {
    private(set) var sentAt: Instant
    private var interval: Duration = .zero

    /// Creates a timer that is due.
    init(now: Instant) { sentAt = now - Timeout.overdue }

    /// Returns when to send again; `limit` is the current cap, which falls when a slow link recovers.
    func deadline(within limit: Duration) -> Instant { sentAt + min(interval, limit) }

    mutating func didSend(intervals: ClosedRange<Duration>, now: Instant) {
        sentAt = now
        interval = min(max(intervals.lowerBound, interval * 2), intervals.upperBound)
    }

    /// Counts the last attempt as old, but keeps the interval.
    mutating func hurry(now: Instant) { sentAt = now - Timeout.overdue }
}
