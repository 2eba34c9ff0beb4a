import MeshWire

/// Tracks the received packets of one space, and decides when to acknowledge them (RFC 9000, section 13.2).
final class AcknowledgmentTracker {
    /// When an acknowledgment has to leave, if one is owed.
    private(set) var deadline: Instant = .never
    private(set) var received: NumberRanges = NumberRanges()
    /// The reordered packets that no acknowledgment has covered yet.
    private var late: [UInt64] = []
    private var largestReceivedAt: Instant = .zero
    private var unacknowledgedCount: Int = 0

    var hasGaps: Bool { received.ranges.count > 1 }

    @inline(__always)
    func contains(_ number: UInt64) -> Bool {
        received.largest ?? 0 >= number && received.contains(number)
    }

    /// Records a packet; `delay` is how long its acknowledgment may wait, or `nil` if it needs none.
    func record(_ number: UInt64, delay: Nanoseconds?, now: Instant) {
        let previous: UInt64? = received.largest
        let insertion: NumberRanges.Insertion = received.insert(number)
        if previous.map({ number > $0 }) ?? true {
            largestReceivedAt = now
        } else if late.count < Frame.acknowledgmentRanges / 2 {
            late.append(number)
        }
        if hasGaps { received.evict(beyond: Frame.acknowledgmentRanges + 1, keeping: late) }
        assert(received.ranges.count <= Frame.acknowledgmentRanges + 1)
        guard let delay else { return }
        unacknowledgedCount += 1
        let isInOrder: Bool = insertion == .extended || insertion == .apart && previous == nil
        if delay == 0 || unacknowledgedCount >= 2 || !isInOrder {
            deadline = now
        } else if deadline == .never {
            deadline = now.adding(delay)
        }
    }

    /// Fills in the acknowledgment for a packet of `capacity` bytes, and returns whether there is one.
    ///
    /// Ranges are dropped once their ACK is acknowledged, which on an idle link takes a PING. A packet
    /// `withPing` therefore repeats old ranges, but not the newest, which would give a late RTT sample.
    func fill(
        _ frame: inout AcknowledgmentFrame,
        capacity: Int,
        withPing: Bool,
        now: Instant
    ) -> Bool {
        var end: Int = received.ranges.count
        if deadline == .never {
            guard withPing, end > 5 else { return false }
            end -= 2
        }
        guard end > 0 else { return false }
        // A range takes at most 16 bytes, and the fields before the ranges 25.
        let limit: Int = max(1, (capacity - 25) / 16)
        frame.reset(to: received.ranges[end - 1])
        for index in (max(0, end - limit)..<end - 1).reversed() {
            frame.ranges.append(received.ranges[index])
        }
        frame.delay = UInt64(max(now.since(largestReceivedAt), 0) / 1000)
        return true
    }

    func didAcknowledge() {
        (unacknowledgedCount, deadline) = (0, .never)
        if !late.isEmpty { late.removeAll(keepingCapacity: true) }
    }

    /// Drops the ranges of an acknowledgment that the peer has received.
    func forget(through largest: UInt64) {
        if hasGaps { received.forget(through: largest) }
    }
}
