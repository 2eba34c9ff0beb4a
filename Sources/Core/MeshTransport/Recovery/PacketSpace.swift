import MeshWire

/// An ack-eliciting packet.
struct SentPacket: Sendable, BitwiseCopyable {
    enum State: UInt8, Sendable { case inFlight, acknowledged, lost }

    let number: UInt64
    let time: Instant
    /// The size of its datagram.
    let byteCount: Int
    let stamp: SendRate.Stamp
    /// Its frames' positions in its space.
    let (firstFrame, frameCount): (Int, Int)
    /// Whether it tests a datagram size, so that its loss does not signal congestion.
    let isPathProbe: Bool
    /// Whether it left in pieces, so that it says nothing about the size that the path carries.
    let isSplit: Bool
    var state: State = .inFlight
    /// Whether a probe has carried its frames again.
    var wasProbed: Bool = false
    var lostAt: Instant = .zero

    var frames: Range<Int> { firstFrame..<firstFrame + frameCount }
}

/// The packet numbers of one handshake, in both directions.
final class PacketSpace {
    private static let rangeLimit: Int = 4 * Frame.acknowledgmentRanges

    let identifier: UInt32
    let incoming: AcknowledgmentTracker = AcknowledgmentTracker()
    /// The ack-eliciting packets, from the oldest that may still be acknowledged.
    var sent: Ring<SentPacket> = Ring()
    /// No packet below this number is in flight.
    var lowestInFlight: UInt64 = 0
    /// When the time threshold declares the next packet lost.
    var lossTime: Instant = .never
    private(set) var inFlightCount: Int = 0
    private(set) var largestAcknowledged: UInt64?
    private(set) var lastElicitingSent: Instant = .distantPast
    /// The frames of all packets in `sent`, and the position of the first.
    private var frames: Ring<SentFrame> = Ring()
    private var firstFrame: Int = 0
    private var largestSent: UInt64?
    private var acknowledged: NumberRanges = NumberRanges()
    /// The packets above the largest acknowledged one that were sent on other paths.
    private var offPath: [UInt64] = []
    /// The last numbers that were skipped.
    private var unsent: Ring<UInt64> = Ring()

    init(identifier: UInt32) { self.identifier = identifier }

    func frame(at position: Int) -> SentFrame { frames[position - firstFrame] }

    /// Records that a number was used, so that the peer may acknowledge it.
    func use(_ number: UInt64) { largestSent = max(largestSent ?? number, number) }

    @inline(__always)
    func append(
        _ packet: PacketBuilder,
        number: UInt64,
        byteCount: Int,
        stamp: SendRate.Stamp,
        now: Instant
    ) {
        (inFlightCount, lastElicitingSent) = (inFlightCount + 1, now)
        sent.append(
            SentPacket(
                number: number,
                time: now,
                byteCount: byteCount,
                stamp: stamp,
                firstFrame: firstFrame + frames.count,
                frameCount: packet.frames.count,
                isPathProbe: packet.isPathProbe,
                isSplit: packet.splitCount != nil
            )
        )
        while !packet.frames.isEmpty { frames.append(packet.frames.removeFirst()) }
    }

    /// Leaves a number out of the loss figure; if it `isUnsent`, acknowledging it is a violation.
    func exclude(_ number: UInt64, isUnsent: Bool) {
        _ = acknowledged.insert(number)
        acknowledged.trim(to: Self.rangeLimit)
        offPath = offPath.suffix(255) + [number]
        if isUnsent { unsent.append(number) }
        if unsent.count > 4 { unsent.dropFirst() }
    }

    /// Checks an acknowledgment's ranges, highest first, and advances the largest acknowledged number.
    ///
    /// Returns the packets on the current path by which it advanced, or `nil` for the first acknowledgment.
    @inline(__always)
    func accept(_ ranges: Span<ClosedRange<UInt64>>) throws(ProtocolViolation) -> UInt64? {
        let largest: UInt64 = ranges[0].upperBound
        guard let largestSent, largest <= largestSent else { throw .unsentAcknowledged(largest) }
        for skipped in unsent.indices where unsent[skipped] >= ranges[ranges.count - 1].lowerBound {
            for index in ranges.indices where ranges[index].contains(unsent[skipped]) {
                throw .unsentAcknowledged(unsent[skipped])
            }
        }
        let previous: UInt64? = exchange(
            &largestAcknowledged,
            with: max(largestAcknowledged ?? 0, largest)
        )
        let passed: Int = offPath.isEmpty ? 0 : offPath.count { $0 <= largest }
        if passed > 0 { offPath.removeFirst(passed) }
        return previous.map { max(largest, $0) - $0 - UInt64(passed) }
    }

    /// Returns the lowest run of numbers in `range` that were not acknowledged before.
    func takeNewlyAcknowledged(in range: ClosedRange<UInt64>) -> ClosedRange<UInt64>? {
        acknowledged.fillFirstGap(in: range)
    }

    /// Returns the index of the first packet whose number is at least `number`.
    func index(from number: UInt64) -> Int {
        sent.isEmpty || sent[0].number >= number ? 0 : sent.partition { sent[$0].number >= number }
    }

    /// Sets the state of a packet that is in flight or was declared lost.
    func resolve(_ index: Int, as state: SentPacket.State, now: Instant) {
        if sent[index].state == .inFlight { inFlightCount -= 1 }
        assert(state != .inFlight && inFlightCount >= 0)
        sent[index].state = state
        if state == .lost { sent[index].lostAt = now }
    }

    /// Forgets the oldest packets if they are acknowledged, or were lost before `instant`.
    func prune(before instant: Instant) {
        acknowledged.trim(to: Self.rangeLimit)
        while !sent.isEmpty,
            sent[0].state == .acknowledged || sent[0].state == .lost && sent[0].lostAt < instant
        {
            for _ in 0..<sent[0].frameCount { frames.dropFirst() }
            firstFrame += sent[0].frameCount
            sent.dropFirst()
        }
    }

    func removeSent() {
        sent = Ring()
        frames = Ring()
        (inFlightCount, lossTime) = (0, .never)
    }
}
