import MeshWire

/// The flow control credit that a receiver grants, as an absolute limit that only grows.
struct ReceiveWindow: Sendable {
    /// The bytes that have arrived, each offset counted once.
    private var received: UInt64 = 0
    /// The bytes that were delivered, or that the sender gave up.
    private var released: UInt64 = 0
    /// The limit that the peer was told.
    private var limit: UInt64
    private var size: Int
    private var isUpdateQueued: Bool = false
    private var updatedAt: Instant

    init(size: Int, now: Instant) { (self.size, limit, updatedAt) = (size, UInt64(size), now) }

    var held: UInt64 { received - min(received, released) }
    private var isHalfUsed: Bool { released + UInt64(size) >= limit + UInt64(size / 2) }

    /// Counts bytes that have arrived, and returns whether they are within the limit.
    mutating func charge(_ count: Int) -> Bool {
        received += UInt64(count)
        return received <= limit
    }

    /// Frees bytes, and returns whether an update is to be queued.
    mutating func release(_ count: Int) -> Bool {
        released += UInt64(count)
        return isHalfUsed && queueUpdate()
    }

    /// Grows to twice a message's size, and returns whether an update is to be queued.
    ///
    /// Updates leave when half of the window is used, so the peer can then always finish the message.
    mutating func fit(_ messageBytes: Int) -> Bool {
        guard messageBytes * 2 > size else { return false }
        size = messageBytes * 2
        return isHalfUsed && queueUpdate()
    }

    /// Grows to a size, and returns whether an update is to be queued; after each step, so some may be lost.
    mutating func widen(to bytes: Int) -> Bool {
        guard bytes > size else { return false }
        size = bytes
        return queueUpdate()
    }

    /// Returns `false` if an update is queued already.
    mutating func queueUpdate() -> Bool { !exchange(&isUpdateQueued, with: true) }

    /// Returns the new limit; a window that lasted less than two round trips doubles, up to `maximum`.
    ///
    /// Under loss, each retransmission holds everything up for a round trip. A stream that `hasGaps`
    /// therefore quadruples its window if it lasted less than eight.
    mutating func update(roundTrip: Duration, hasGaps: Bool, maximum: Int, now: Instant) -> UInt64 {
        if isHalfUsed, now - updatedAt < roundTrip * (hasGaps ? 8 : 2), released > 0 {
            size = min(size * (hasGaps ? 4 : 2), max(maximum, size))
        }
        (updatedAt, isUpdateQueued) = (now, false)
        limit = max(limit, released + UInt64(size))
        return limit
    }
}
