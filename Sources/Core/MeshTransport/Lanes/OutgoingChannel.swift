import MeshWire

/// The messages of one local channel, and their frames.
///
/// A *place* is an index into ``messages``. The first ``startedCount`` have a sequence number, which is
/// their place plus ``base``.
final class OutgoingChannel: NumberedChannel {
    /// The most that a MESSAGE frame adds to its payload.
    private static let headerBytes: Int = 40

    let number: ChannelNumber
    let name: [UInt8]
    let trafficClass: TrafficClass
    var messages: Ring<OutgoingMessage> = Ring()
    /// The peer's flow control limit for this channel.
    var limit: UInt64
    /// The cost of the messages that have not started; counting all would turn the queue limit into a fixed window.
    var queuedCost: Int = 0
    var (hasRefused, isScheduled, hasLatest): (Bool, Bool, Bool) = (false, false, false)
    var isOpenAcknowledged: Bool = false
    var (isClosing, isCloseQueued, isCloseAcknowledged): (Bool, Bool, Bool) = (false, false, false)
    /// Is updated only while the path loses packets.
    var bulkDetector: BulkDetector = BulkDetector()
    private(set) var base: UInt64
    private(set) var startedCount: Int = 0
    /// The sequence numbers with lost bytes, which leave before anything new.
    private var lost: Ring<UInt64> = Ring()
    private var sentBytes: UInt64 = 0

    init(
        number: ChannelNumber,
        name: [UInt8],
        trafficClass: TrafficClass,
        base: UInt64,
        limit: UInt64
    ) {
        (self.number, self.name, self.trafficClass) = (number, name, trafficClass)
        (self.base, self.limit) = (base, limit)
    }

    var nextSequence: UInt64 { base + UInt64(startedCount) }
    var hasUnstarted: Bool { startedCount < messages.count }
    var hasLoss: Bool { !lost.isEmpty }
    /// Whether the peer has everything that was sent on the channel.
    var isDrained: Bool { messages.isEmpty && !hasLatest }

    /// Whether the newest started message has bytes that never left.
    @inline(__always)
    var hasPartial: Bool {
        startedCount > 0 && !messages[startedCount - 1].isWhollySent
            && messages[startedCount - 1].state == .live
    }

    func place(of sequence: UInt64) -> Int? {
        sequence >= base && sequence < nextSequence ? Int(sequence - base) : nil
    }

    /// Finds an unfinished message by its token.
    func find(_ token: UInt64) -> Int? {
        let place: Int = messages.partition { messages[$0].token >= token }
        return place < messages.count && messages[place].token == token
            && messages[place].state == .live ? place : nil
    }

    func state(of sequence: UInt64) -> OutgoingMessage.State? {
        place(of: sequence).map { messages[$0].state }
    }

    /// Forgets the finished messages at the front, and returns their number.
    func prune() -> Int {
        let before: Int = startedCount
        while startedCount > 0, messages[0].state == .delivered || messages[0].state == .skipped {
            messages.dropFirst()
            (startedCount, base) = (startedCount - 1, base + 1)
        }
        return before - startedCount
    }

    /// Removes the next messages if they were cancelled before they started, and returns their number.
    @inline(__always)
    func dropCancelled() -> Int {
        var end: Int = startedCount
        while end < messages.count, messages[end].state == .cancelled { end += 1 }
        if end > startedCount { messages.removeSubrange(startedCount..<end) }
        return end - startedCount
    }

    /// Marks bytes for retransmission, and returns whether their message had none marked before.
    func markLost(_ range: Range<Int>, of sequence: UInt64) -> Bool {
        guard let place = place(of: sequence), messages[place].state == .live else { return false }
        messages[place].markLost(range)
        guard messages[place].hasLoss, !exchange(&messages[place].isListed, with: true) else {
            return false
        }
        lost.append(sequence)
        return true
    }

    // MARK: Packets

    /// Whether flow control lets the channel put bytes into a packet.
    @inline(__always)
    func canSend(_ credit: SendCredit) -> Bool {
        if hasLoss { return true }
        if hasPartial { return sentBytes < limit && credit.room > 0 }
        return hasUnstarted && (messages[startedCount].state != .live || mayStart(credit))
    }

    /// Gives the next message its sequence number, if flow control and the packet have room for it.
    func startNext(for packet: PacketBuilder, credit: inout SendCredit) -> Bool {
        guard hasUnstarted, mayStart(credit) else { return false }
        // A message that fits into an empty packet is not split.
        let size: Int = messages[startedCount].byteCount + Self.headerBytes
        guard
            size <= packet.room
                || size > packet.capacity && packet.room > PacketBuilder.fragmentMinimum
        else { return false }
        queuedCost -= messages[startedCount].cost
        credit.start(messages[startedCount].byteCount)
        startedCount += 1
        return true
    }

    /// Writes the unsent bytes of the newest started message; returns `nil` if some are left.
    func writeRest(
        into packet: PacketBuilder,
        isUrgent: Bool,
        credit: inout SendCredit
    ) -> (bytes: Int, isFragmented: Bool)? {
        let place: Int = startedCount - 1
        let (start, total): (Int, Int) = (messages[place].sentOffset, messages[place].byteCount)
        let room: Int = min(Int(clamping: limit - min(limit, sentBytes)), credit.room)
        let range: Range<Int> = start..<start + min(total - start, room)
        guard !range.isEmpty || total == 0, let written = write(range, place, isUrgent, packet)
        else { return nil }
        messages[place].sentOffset = written.upperBound
        sentBytes += UInt64(written.count)
        credit.spend(written.count)
        return written.upperBound == total ? (total, start > 0) : nil
    }

    /// Retransmits lost bytes, adds their number to `count`, and returns whether all have left.
    func writeLost(into packet: PacketBuilder, isUrgent: Bool, count: inout UInt64) -> Bool {
        while hasLoss {
            guard let place = place(of: lost[0]), messages[place].hasLoss,
                let ranges = messages[place].ranges
            else {
                if let place = place(of: lost.removeFirst()) { messages[place].isListed = false }
                continue
            }
            guard let written = write(ranges.lost.first ?? 0..<0, place, isUrgent, packet) else {
                return false
            }
            ranges.lost.remove(written)
            ranges.isEmptyLost = false
            count += UInt64(written.count)
        }
        return true
    }

    /// Writes a whole message again, and returns whether it fit.
    func writeCopy(of place: Int, into packet: PacketBuilder) -> Bool {
        write(0..<messages[place].byteCount, place, true, packet, isCopy: true) != nil
    }

    /// Writes a CANCEL unless it is outdated; returns `false` if it did not fit.
    ///
    /// An empty fragment before it tells how much was sent, so that both ends count the same bytes
    /// whatever was lost, like the final size of RESET_STREAM (RFC 9000, section 4.5).
    func writeCancel(of sequence: UInt64, into packet: PacketBuilder) -> Bool {
        guard let message = place(of: sequence).map({ messages[$0] }), message.state == .cancelled
        else { return true }
        guard packet.room >= 64 else { return false }
        if message.sentOffset > 0 {
            let header = MessageHeader(
                channel: number,
                sequence: sequence,
                fragment: .init(total: message.byteCount, offset: message.sentOffset),
                isUnordered: !message.isOrdered
            )
            _ = packet.append(.message(header, []))
        }
        _ = packet.append(.cancel(channel: number, first: sequence, count: 1))
        packet.frames.append(.urgent(.cancel(number, sequence: sequence)))
        return true
    }

    @inline(__always)
    private func mayStart(_ credit: SendCredit) -> Bool {
        let byteCount: Int = messages[startedCount].byteCount
        // Until the peer knows the channel's name, it keeps every message.
        let isNamed: Bool = isOpenAcknowledged || number < 2
        return (isNamed ? UInt64(startedCount) : nextSequence) < IncomingChannel.aheadMaximum
            && (byteCount == 0 || sentBytes < limit) && credit.admits(byteCount)
    }

    /// Writes as much of `range` as fits and returns that part, or `nil` if too little fits.
    private func write(
        _ range: Range<Int>,
        _ place: Int,
        _ isUrgent: Bool,
        _ packet: PacketBuilder,
        isCopy: Bool = false
    ) -> Range<Int>? {
        let sequence: UInt64 = base + UInt64(place)
        let written: Range<Int>? = messages[place].write(
            range,
            atLeast: isCopy ? range.count : PacketBuilder.fragmentMinimum,
            under: MessageHeader(channel: number, sequence: sequence, acknowledgesAtOnce: isUrgent),
            into: packet
        )
        guard let written else { return nil }
        packet.noteMessage()
        packet.frames.append(
            isCopy
                ? .copy(number, sequence: sequence, written)
                : .message(number, sequence: sequence, written)
        )
        return written
    }
}
