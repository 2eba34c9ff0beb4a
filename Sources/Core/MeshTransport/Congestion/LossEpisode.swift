import MeshWire

/// The packets that were sent from one lost packet to a later one.
///
/// A policer's bucket is empty at every drop. The bytes that pass between two drops therefore give its
/// rate to within one packet, whatever the size of the bucket.
struct LossEpisode: Sendable {
    /// The beginning of a run of consecutive losses.
    private struct Mark {
        let time: Instant
        let deliveredBytes: Int

        func rate(since earlier: Mark) -> Double {
            let bytes: Int = deliveredBytes - earlier.deliveredBytes
            return time > earlier.time ? Double(bytes) / time.seconds(since: earlier.time) : 0
        }
    }

    /// Links that aggregate packets can make a policer drop those of this much time together.
    private static let longestRun: Nanoseconds = 15 * .millisecond

    private(set) var lostBytes: Int = 0
    /// The number of runs of consecutive losses.
    private(set) var runs: Int = 1
    /// Its positions among all bytes sent.
    private var span: Range<Int>
    private let first: Mark
    /// The last two runs whose number is a power of two.
    private var middle: (older: Mark, newer: Mark)
    private var latest: Mark
    private var lastSent: Instant
    private var timeInRuns: Nanoseconds = 0
    private var runBytes: Double = 0
    /// The sum of the squared lengths of the earlier runs.
    private var squares: Double = 0

    /// Creates an episode of one lost packet.
    init(_ byteCount: Int, at position: Int, sentAt: Instant) {
        first = Mark(time: sentAt, deliveredBytes: 0)
        (span, middle, latest, lastSent) = (position..<position, (first, first), first, sentAt)
        add(byteCount, at: position, sentAt: sentAt)
    }

    var sentBytes: Int { span.count }
    var deliveredBytes: Int { sentBytes - lostBytes }
    var loss: Double { Double(lostBytes) / Double(max(sentBytes, 1)) }
    var duration: Nanoseconds { lastSent.since(first.time) }

    /// The bytes per second that arrived during the later runs.
    ///
    /// The first runs may be random losses from before the bucket was empty.
    var deliveredRate: Double {
        let isLongEnough: Bool = latest.time.since(middle.older.time) >= duration / 4
        return latest.rate(since: isLongEnough ? middle.older : first)
    }

    /// Whether its runs last too long for a policer, which passes a packet as soon as it has the tokens.
    func resemblesOutages(packetBytes: Int) -> Bool {
        let mean: Nanoseconds = timeInRuns / Int64(runs)
        return mean > Self.longestRun
            && (runs == 1 || mean.inSeconds * deliveredRate > 3 * Double(packetBytes))
    }

    /// Whether the delivered rate grew, which a policer does not allow.
    ///
    /// Later runs that are too brief for ``deliveredRate`` count only if they are much faster, as after a trickle.
    var isAccelerating: Bool {
        let overall: Double = latest.rate(since: first)
        return deliveredRate > 1.1 * overall || latest.rate(since: middle.older) > 2 * overall
    }

    /// The standard deviation that ``loss`` would have if its runs were random.
    ///
    /// It grows with the longest runs, so that a few bursts or outages prove nothing.
    var deviation: Double {
        (squares + runBytes * runBytes).squareRoot() / Double(max(sentBytes, 1))
    }

    /// Returns the bytes per second that were sent, counting a short episode as `time` long.
    func sendingRate(overAtLeast time: Nanoseconds) -> Double {
        Double(sentBytes) / max(duration, time).inSeconds
    }

    /// Returns whether the delivered rate halved before a further loss, as when the sender pauses.
    func hasPaused(before position: Int, sentAt: Instant, tolerance: Int) -> Bool {
        let delivered: Int = position - span.upperBound + tolerance
        return Double(delivered) < deliveredRate / 2 * sentAt.seconds(since: lastSent)
    }

    /// Adds a lost packet; one that was sent before the latest is ignored.
    mutating func add(_ byteCount: Int, at position: Int, sentAt: Instant) {
        guard position >= span.upperBound else { return }
        if position > span.upperBound {
            (squares, runBytes, runs) = (squares + runBytes * runBytes, 0, runs + 1)
            latest = Mark(time: sentAt, deliveredBytes: position - span.lowerBound - lostBytes)
            if runs.nonzeroBitCount == 1 { middle = (middle.newer, latest) }
        } else {
            timeInRuns += sentAt.since(lastSent)
        }
        runBytes += Double(byteCount)
        lostBytes += byteCount
        (span, lastSent) = (span.lowerBound..<position + byteCount, sentAt)
        assert(lostBytes <= sentBytes)
    }

    /// Takes back the loss of a packet that arrived late.
    mutating func remove(_ byteCount: Int, at position: Int) {
        if span.contains(position) { lostBytes = max(lostBytes - byteCount, 0) }
    }
}
