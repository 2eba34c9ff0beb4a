import MeshWire

/// How much of the leader's log one follower has, and what to send it next.
struct ReplicationProgress: Sendable {
    /// The most entries in flight.
    private static let window: UInt64 = 512

    /// The last entry that the follower has acknowledged.
    private(set) var match: UInt64 = 0
    /// The next entry to send.
    private(set) var next: UInt64
    private(set) var highestSent: UInt64 = 0
    private(set) var sentAt: Instant
    /// The entry that the follower last reported as missing.
    private(set) var reportedGap: UInt64?
    private var lastReportedHead: UInt64 = 0
    private var rewoundAt: Instant?

    /// Starts with a follower that has the log up to `match`.
    init(match: UInt64, now: Instant) {
        (self.match, next, sentAt) = (match, match + 1, now)
    }

    func maySend(upTo head: UInt64) -> Bool { next <= head && next &- match <= Self.window }

    mutating func recordSent(_ count: Int, now: Instant) {
        next += UInt64(count)
        highestSent = max(highestSent, next - 1)
        sentAt = now
    }

    /// Returns whether the acknowledgment is news.
    mutating func acknowledge(_ index: UInt64) -> Bool {
        guard index > match else { return false }
        (match, next) = (index, max(next, index + 1))
        return true
    }

    /// Retransmits if the follower's head does not advance although a later heartbeat reached it.
    mutating func recordHead(_ head: UInt64, asOf probe: Instant, timeout: Duration, now: Instant) {
        if head == lastReportedHead, probe >= sentAt {
            rewind(to: match + 1, timeout: timeout, now: now)
        }
        lastReportedHead = head
    }

    /// Retransmits from the first entry that the follower reports as missing.
    mutating func recordGap(at index: UInt64, timeout: Duration, now: Instant) {
        reportedGap = index
        guard index > match, now - sentAt > Timeout.gapReport else { return }
        rewind(to: index, timeout: timeout, now: now)
    }

    /// Retransmits everything that is not acknowledged.
    mutating func timeOut(now: Instant) {
        if next > match + 1 { (next, rewoundAt) = (match + 1, now) }
    }

    /// Rewinds at most once per round trip: an earlier report predates the last retransmission.
    private mutating func rewind(to index: UInt64, timeout: Duration, now: Instant) {
        guard index < next, rewoundAt.map({ now - $0 > timeout }) ?? true else { return }
        (next, rewoundAt) = (index, now)
    }
}
