import MeshWire

/// Holds datagrams until the next transmit slot, so that they leave in batches as they do from a radio.
struct SlotGate: Sendable {
    /// The time of the slot in which the latest datagram leaves.
    private var slot: Instant = Instant(nanoseconds: .min)
    private var slotCount: UInt64 = 0
    private var lastRelease: Instant = Instant(nanoseconds: .min)

    /// Returns when a datagram that is ready at `time` leaves; the `intervals` between slots are uniform.
    mutating func release(
        at time: Instant,
        intervals: ClosedRange<Duration>,
        stream: DrawStream
    ) -> Instant {
        let shortest: Int64 = intervals.lowerBound.wholeNanoseconds
        let longest: Int64 = intervals.upperBound.wholeNanoseconds
        // After a pause, the slots resume at a random phase.
        if slot < time - intervals.upperBound * 4 {
            slot = time - .nanoseconds(Int64(Double(longest) * (2 + stream.unit(~slotCount))))
        }
        while slot < time {
            let extra: Double = Double(longest - shortest) * stream.unit(slotCount)
            slot += .nanoseconds(max(shortest + Int64(extra), 1))
            slotCount &+= 1
        }
        // The simulator shuffles simultaneous events, and a batch keeps its order.
        lastRelease = max(slot, lastRelease + .nanoseconds(1))
        return lastRelease
    }
}
