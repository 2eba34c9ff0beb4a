import MeshWire

/// Tells a bulk transfer from a stream, by a channel's queue and its message rate.
struct BulkDetector: Sendable {
    /// The longest queue of a stream, in bytes.
    static let backlogLimit: Int = 32_768
    /// The most messages that a stream sends in one ``period``.
    static let periodMessages: Int = 200
    static let period: Nanoseconds = 100 * .millisecond

    private var periodEnd: Instant = .zero
    private var count: Int = 0
    private var bulkUntil: Instant = .zero

    func isBulk(now: Instant) -> Bool { now < bulkUntil }

    /// Records a message that has left, and the bytes that wait behind it.
    mutating func record(backlog: Int, roundTrip: Nanoseconds, now: Instant) {
        if now >= periodEnd { (periodEnd, count) = (now.adding(Self.period), 0) }
        count += 1
        // The end of a transfer leaves within a round trip of its last backlog.
        if backlog > Self.backlogLimit || count > Self.periodMessages {
            bulkUntil = now.adding(Self.period + roundTrip)
        }
    }
}
