import MeshWire

/// A bounded queue that empties at the opportunities of a ``LinkTrace``.
///
/// As in Mahimahi, small datagrams share an opportunity, a large one takes several, and an
/// opportunity that finds the queue empty is wasted.
struct TraceQueue: Sendable {
    private var origin: Instant?
    /// The opportunity that takes the next byte, and how many of its bytes are used.
    private var (index, used): (Int, Int) = (0, 0)
    /// The queued datagrams from `head` on.
    private var waiting: [(departure: Instant, bytes: Int)] = []
    private var head: Int = 0
    private var waitingBytes: Int = 0

    /// Starts again on another trace, behind the datagrams that are queued.
    mutating func restart() { (origin, index, used) = (nil, 0, 0) }

    /// Returns when the last byte of a datagram leaves, or `nil` if the queue has no room for it.
    mutating func pass(
        _ byteCount: Int,
        now: Instant,
        trace: LinkTrace,
        limit: QueueLimit
    ) -> Instant? {
        removeDeparted(now: now)
        let bytes: Int = byteCount + RateQueue.overheadBytes
        guard
            waitingBytes == 0
                || hasRoom(for: bytes, limit, bytesPerSecond: trace.meanBitsPerSecond / 8)
        else {
            return nil
        }
        let start: Instant = origin ?? trace.origin ?? now
        origin = start
        let next: Int = trace.opportunities(
            before: max(now, waiting.last?.departure ?? now) - start
        )
        if next > index { (index, used) = (next, 0) }
        let last: Int = index + (used + bytes - 1) / LinkTrace.opportunityBytes
        (index, used) = (
            index + (used + bytes) / LinkTrace.opportunityBytes,
            (used + bytes) % LinkTrace.opportunityBytes
        )
        let departure: Instant = start + trace.time(of: last)
        assert(departure >= now)
        waiting.append((departure, bytes))
        waitingBytes += bytes
        return departure
    }

    private func hasRoom(for bytes: Int, _ limit: QueueLimit, bytesPerSecond: Double) -> Bool {
        let total: Double = Double(waitingBytes + bytes)
        return switch limit {
        case .automatic: total <= max(bytesPerSecond * 0.05, 15_000)
        case .bytes(let most): total <= Double(most)
        case .packets(let most): waiting.count - head < most
        case .time(let time): total <= bytesPerSecond * time.milliseconds / 1000
        }
    }

    private mutating func removeDeparted(now: Instant) {
        while head < waiting.count, waiting[head].departure <= now {
            (waitingBytes, head) = (waitingBytes - waiting[head].bytes, head + 1)
        }
        if 2 * head > waiting.count { waiting.removeFirst(exchange(&head, with: 0)) }
    }
}
