import MeshWire

/// Decides when messages are sent redundantly, so that a loss costs milliseconds instead of a round trip.
///
/// While the path loses packets, each message of a stream is followed by copies or by parity frames,
/// a few milliseconds apart. The number of waiting messages and their share of the path are bounded.
struct Redundancy: Sendable {
    enum Method: Sendable {
        /// Copies of the whole message.
        case copies
        /// Parity frames, which also cover earlier messages.
        case parity
        /// One copy instead of omitted parity, unless a later message follows first.
        case tail
    }

    /// A message that waits for a redundant transmission.
    struct Entry: Sendable {
        let channel: ChannelNumber
        let sequence: UInt64
        fileprivate(set) var method: Method
        /// The redundant transmissions so far.
        fileprivate(set) var round: Int = 0
        fileprivate let isRetried: Bool
        fileprivate let firstSent: Instant
        fileprivate var due: Instant
        /// The transmissions left in this round trip.
        fileprivate var remaining: Int
        /// The later round trips in which copies were scheduled.
        fileprivate var retries: Int = 0
    }

    /// The most messages that wait.
    static let pendingLimit: Int = 64
    /// The loss rates at which redundancy starts, and below which it stops.
    private static let (startLoss, stopLoss): (Double, Double) = (0.005, 0.002)
    /// The acceptable share of messages that lose all of their transmissions.
    private static let residualLoss: Double = 0.008
    private static let transmissionLimit: Int = 4
    /// After this many retries, the probe timeout takes over.
    private static let retryLimit: Int = 3
    /// The share of the pacing rate that redundancy may use.
    private static let rateShare: Double = 0.25
    /// The seconds for which that share accumulates.
    private static let burstSeconds: Double = 0.1

    /// In the order of their first transmission.
    private(set) var pending: [Entry] = []
    /// Whether the path loses enough packets for redundancy.
    private(set) var isActive: Bool = false
    /// The share of packets lost, averaged over about 256.
    private(set) var loss: Double = 0
    private var tokens: Double = 0
    private var refilledAt: Instant = .zero

    // MARK: Loss

    /// Updates the loss rate; `late` packets arrived after they had been declared lost.
    mutating func record(arrived: Int, lost: Int, late: Int) {
        for _ in 0..<min(arrived, 1024) { loss -= loss / 256 }
        for _ in 0..<min(lost, 1024) { loss += (1 - loss) / 256 }
        for _ in 0..<min(late, 1024) { loss = max(loss - (1 - loss) / 256, 0) }
        isActive = loss >= (isActive ? Self.stopLoss : Self.startLoss)
    }

    /// The number of transmissions for each message, including the first.
    var transmissions: Int {
        guard isActive else { return 1 }
        var (count, residual): (Int, Double) = (2, loss * loss)
        while residual > Self.residualLoss, count < Self.transmissionLimit {
            residual *= loss
            count += 1
        }
        return count
    }

    /// Returns the time between two transmissions of a message.
    static func spacing(roundTrip: Duration) -> Duration {
        min(max(roundTrip / 10, .milliseconds(1)), .milliseconds(4))
    }

    // MARK: Schedule

    /// When the next transmission is due.
    var deadline: Instant? { pending.lazy.map(\.due).min() }

    /// Schedules the redundancy of a message that has just been sent for the first time.
    ///
    /// If it `isRetried`, two more copies follow in each of the next round trips until it is acknowledged.
    mutating func schedule(
        _ method: Method,
        isRetried: Bool,
        channel: ChannelNumber,
        sequence: UInt64,
        roundTrip: Duration,
        now: Instant
    ) {
        pending.removeAll { $0.method == .tail && $0.channel == channel }
        guard isActive, pending.count < Self.pendingLimit else { return }
        pending.append(
            Entry(
                channel: channel,
                sequence: sequence,
                method: method,
                isRetried: isRetried,
                firstSent: now,
                due: now + Self.spacing(roundTrip: roundTrip),
                remaining: transmissions - 1
            )
        )
    }

    /// Returns the index of the oldest entry that is due by `instant`.
    func firstDue(by instant: Instant) -> Int? { pending.firstIndex { $0.due <= instant } }

    mutating func remove(at index: Int) { pending.remove(at: index) }

    /// Schedules the next transmission of an entry, or removes it after its last.
    mutating func advance(at index: Int, roundTrip: Duration, now: Instant) {
        var entry: Entry = pending[index]
        (entry.round, entry.remaining) = (entry.round + 1, entry.remaining - 1)
        entry.due = now + Self.spacing(roundTrip: roundTrip)
        if entry.remaining == 0 {
            guard entry.isRetried, entry.retries < Self.retryLimit else { return remove(at: index) }
            (entry.method, entry.retries, entry.remaining) = (.copies, entry.retries + 1, 2)
            let wait: Duration = roundTrip * 9 / 8 + .milliseconds(1)
            entry.due = max(entry.due, entry.firstSent + wait * entry.retries)
        }
        pending[index] = entry
    }

    /// Replaces the parity of an entry by a copy that leaves if its channel stays silent.
    mutating func deferToTail(at index: Int, roundTrip: Duration, now: Instant) {
        (pending[index].method, pending[index].remaining) = (.tail, 1)
        pending[index].due = now + max(roundTrip / 4, Self.spacing(roundTrip: roundTrip))
    }

    // MARK: Budget

    var hasBudget: Bool { tokens > 0 }

    /// Adds the budget that has accumulated at a pacing rate, in bytes per second.
    mutating func refill(rate: Double, now: Instant) {
        let limit: Double = max(rate * Self.rateShare * Self.burstSeconds, 4096)
        let elapsed: Double = max(now.seconds(since: refilledAt), 0)
        tokens = min(tokens + elapsed * rate * Self.rateShare, limit)
        refilledAt = now
    }

    mutating func spend(_ byteCount: Int) { tokens -= Double(byteCount) }
}
