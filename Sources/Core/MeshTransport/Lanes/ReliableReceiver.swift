import MeshWire

/// Reassembles and orders the peer's reliable messages, and grants it flow control credit.
///
/// Every byte counts against the window of its channel and of the connection until it is delivered or cancelled.
final class ReliableReceiver {
    /// Whether windows may grow; the endpoint forbids it when the node's memory is used up.
    var windowsMayGrow: Bool = true
    private(set) var channels: ChannelTable<IncomingChannel> = Ring()
    private(set) var deliveredCount: UInt64 = 0
    private let (channelWindow, windowMaximum, messageLimit): (Int, Int, Int)
    private let firstSequence: UInt64
    private let output: LaneOutput
    private var closed: NumberRanges = NumberRanges()
    private var lastClosed: ChannelNumber?
    private var window: ReceiveWindow
    /// The slots of all channels.
    private var slotCount: Int = 0

    init(
        configuration: TransportConfiguration,
        firstSequence: UInt64,
        output: LaneOutput,
        now: Instant
    ) {
        channelWindow = configuration.channelWindowBytes
        (windowMaximum, messageLimit) = (
            configuration.windowMaximumBytes, configuration.messageBytes
        )
        (self.firstSequence, self.output) = (firstSequence, output)
        window = ReceiveWindow(size: configuration.connectionWindowBytes, now: now)
        for number in ChannelNumber(0)...1 { add(number, isOpen: true, now: now) }
    }

    /// The bytes that have arrived and are not released.
    var heldBytes: UInt64 { window.held }

    /// Whether the channel's CHANNEL_OPEN has yet to arrive.
    func isUnopened(_ number: ChannelNumber) -> Bool {
        channels.channel(number).map { !$0.isOpen } ?? !closed.contains(number)
    }

    /// Returns a channel, which is added if it is new, or `nil` if it is closed.
    func channel(
        _ number: ChannelNumber,
        now: Instant
    ) throws(ProtocolViolation) -> IncomingChannel? {
        if let channel = channels.channel(number) { return channel }
        guard !closed.contains(number) else { return nil }
        guard channels.count < Limits.channels else { throw .channelLimit(number) }
        return add(number, isOpen: false, now: now)
    }

    /// Returns the channel that the last frame finished, if any.
    func takeClosed() -> ChannelNumber? { lastClosed.take() }

    func removeAll() {
        channels.removeAll()
        slotCount = 0
    }

    // MARK: Frames

    func receive(
        _ header: MessageHeader,
        _ bytes: RawSpan,
        now: Instant
    ) throws(ProtocolViolation) {
        let (number, sequence): (ChannelNumber, UInt64) = (header.channel, header.sequence)
        guard let channel = try channel(number, now: now) else { return }
        guard sequence >= channel.next else { return }
        guard sequence - channel.next < IncomingChannel.aheadMaximum,
            sequence < channel.final ?? .max
        else { throw .sequence(number, sequence) }
        let total: Int = header.fragment?.total ?? bytes.byteCount
        guard total <= messageLimit else { throw .windowExceeded(number) }
        // The common case, a whole message in order, needs no slot.
        guard header.fragment == nil, sequence == channel.next, channel.isOpen,
            channel.slots.isEmpty
        else { return try store(header, bytes, total: total, channel) }
        try charge(total, channel)
        makeRoom(for: total, channel)
        channel.next += 1
        deliver(bytes.copied, sequence, channel)
        if channel.final != nil { try closeIfFinished(channel) }
    }

    func receiveCancel(
        _ number: ChannelNumber,
        _ sequences: Range<UInt64>,
        now: Instant
    ) throws(ProtocolViolation) {
        guard let channel = try channel(number, now: now) else { return }
        let (next, end): (UInt64, UInt64) = (channel.next, sequences.upperBound)
        guard end <= next + IncomingChannel.aheadMaximum, end <= channel.final ?? .max
        else { throw .sequence(number, end) }
        for sequence in sequences.clamped(to: next..<UInt64.max) {
            if let slot = channel.slots[sequence] {
                // A complete message is delivered all the same.
                guard slot.state == .partial else { continue }
                releaseChannel(slot.message.highest, channel)
                releaseConnection(slot.message.highest)
            } else {
                guard slotCount < SendCredit.messageLimit else { throw .fragments(number) }
                slotCount += 1
            }
            channel.slots[sequence] = .done
        }
        try drain(channel)
    }

    /// Names a channel and delivers its unordered messages; returns it unless it was open before.
    func receiveOpen(
        _ number: ChannelNumber,
        name: [UInt8],
        now: Instant
    ) throws(ProtocolViolation) -> IncomingChannel? {
        guard number > 1 else { throw .contradiction(number) }
        guard let channel = try channel(number, now: now) else { return nil }
        guard !channel.isOpen else {
            guard channel.name == name else { throw .contradiction(number) }
            return nil
        }
        channel.isOpen = true
        channel.name = name
        for sequence in exchange(&channel.early, with: []) {
            guard let slot = channel.slots[sequence], slot.state == .whole else { continue }
            channel.slots[sequence] = .done
            deliver(slot.message.bytes, sequence, channel)
        }
        return channel
    }

    func receiveClose(
        _ number: ChannelNumber,
        final: UInt64,
        now: Instant
    ) throws(ProtocolViolation) {
        guard number > 1 else { throw .contradiction(number) }
        guard let channel = try channel(number, now: now) else { return }
        let next: UInt64 = channel.next
        guard final >= next, final - next <= IncomingChannel.aheadMaximum,
            channel.final ?? final == final
        else { throw .contradiction(number) }
        channel.final = final
        try closeIfFinished(channel)
    }

    /// Delivers the messages whose turn has come.
    func drain(_ channel: IncomingChannel) throws(ProtocolViolation) {
        guard channel.isOpen else { return }
        while let slot = channel.slots[channel.next], slot.state != .partial {
            let sequence: UInt64 = channel.next
            channel.slots[sequence] = nil
            channel.next += 1
            slotCount -= 1
            if slot.state == .whole { deliver(slot.message.bytes, sequence, channel) }
        }
        assert(slotCount >= channel.slots.count)
        try closeIfFinished(channel)
    }

    /// Writes the next expected sequence numbers from a channel on; the rest follows in another frame.
    func writeResume(
        from number: ChannelNumber,
        into packet: PacketBuilder
    ) -> Bool {
        let first: Int = channels.position(of: number)
        let end: Int = min(first + max((packet.room - 3) / 16, 0), channels.count)
        guard first < end || first == channels.count else { return false }
        let points: [ResumePoint] = (first..<end).map {
            ResumePoint(channel: channels[$0].number, next: channels[$0].next)
        }
        guard packet.append(.resume(points)) else { return false }
        packet.frames.append(.urgent(.resume(from: number)))
        if end < channels.count { output.frames.enqueue(.resume(from: channels[end].number)) }
        return true
    }

    // MARK: Flow control

    /// Returns the frame with the new limit of a channel, or with `nil` of the connection.
    func windowUpdate(
        for number: ChannelNumber?,
        roundTrip: Duration,
        hasGaps: Bool,
        now: Instant
    ) -> Frame? {
        let maximum: Int = windowsMayGrow ? windowMaximum : 0
        func update(_ window: inout ReceiveWindow) -> UInt64 {
            window.update(roundTrip: roundTrip, hasGaps: hasGaps, maximum: maximum, now: now)
        }
        guard let number else { return .windowAll(limit: update(&window)) }
        guard let channel = channels.channel(number) else { return nil }
        return .window(channel: number, limit: update(&channel.window))
    }

    /// Returns whether a lost update of a channel's window, or with `nil` of the connection's, is to be queued.
    func repeatUpdate(for number: ChannelNumber?) -> Bool {
        guard let number else { return window.queueUpdate() }
        return channels.channel(number).map { $0.window.queueUpdate() } ?? false
    }

    private func releaseChannel(_ count: Int, _ channel: IncomingChannel) {
        if channel.window.release(count) { output.frames.enqueue(.window(channel.number)) }
    }

    private func releaseConnection(_ count: Int) {
        if window.release(count) { output.frames.enqueue(.windowAll) }
    }

    private func charge(_ count: Int, _ channel: IncomingChannel) throws(ProtocolViolation) {
        let fitsChannel: Bool = channel.window.charge(count)
        guard window.charge(count), fitsChannel else { throw .windowExceeded(channel.number) }
    }

    /// Widens both windows for a large message, whose sender would otherwise wait forever.
    private func makeRoom(for total: Int, _ channel: IncomingChannel) {
        if channel.window.fit(total) { output.frames.enqueue(.window(channel.number)) }
        if window.fit(total) { output.frames.enqueue(.windowAll) }
    }

    /// Widens both windows far beyond what waits behind a gap.
    ///
    /// The gap may take several round trips to fill, and a starting sender doubles its rate in each.
    /// A larger factor would let more of a start flood into a policer.
    private func makeRoomForRecovery(_ channel: IncomingChannel) {
        let size: Int = min(8 * Int(channel.window.held), windowMaximum)
        if channel.window.widen(to: size) { output.frames.enqueue(.window(channel.number)) }
        if window.widen(to: size) { output.frames.enqueue(.windowAll) }
    }

    // MARK: Delivery

    @discardableResult
    private func add(_ number: ChannelNumber, isOpen: Bool, now: Instant) -> IncomingChannel {
        let window = ReceiveWindow(size: channelWindow, now: now)
        let channel = IncomingChannel(
            number: number,
            isOpen: isOpen,
            next: firstSequence,
            window: window
        )
        channels.insert(channel, at: channels.position(of: number))
        return channel
    }

    private func store(
        _ header: MessageHeader,
        _ bytes: RawSpan,
        total: Int,
        _ channel: IncomingChannel
    ) throws(ProtocolViolation) {
        let sequence: UInt64 = header.sequence
        let before: Int = channel.slots.count
        let offset: Int = header.fragment?.offset ?? 0
        let news: IncomingSlot.News = channel.slots.add(bytes, at: offset, of: total, to: sequence)
        slotCount += channel.slots.count - before
        guard slotCount <= SendCredit.messageLimit else { throw .fragments(header.channel) }
        switch news {
        case .nothing: return
        case .contradiction: throw .contradiction(header.channel)
        case .tooManyPieces: throw .fragments(header.channel)
        case .grew(let count, let whole):
            makeRoom(for: total, channel)
            do {
                try charge(count, channel)
            } catch {
                channel.slots[sequence] = nil
                slotCount -= 1
                throw error
            }
            if sequence != channel.next, windowsMayGrow { makeRoomForRecovery(channel) }
            guard let whole else { return }
            if header.isUnordered, sequence != channel.next {
                guard channel.isOpen else { return channel.early.append(sequence) }
                channel.slots[sequence] = .done
                deliver(whole, sequence, channel)
            }
            try drain(channel)
        }
    }

    @inline(__always)
    private func deliver(
        _ bytes: consuming [UInt8],
        _ sequence: UInt64,
        _ channel: IncomingChannel
    ) {
        deliveredCount += 1
        releaseConnection(bytes.count)
        releaseChannel(bytes.count, channel)
        let message = ReceivedMessage(
            bytes: bytes,
            channel: channel.number,
            name: channel.name,
            lane: .reliable,
            sequence: sequence
        )
        output.deliver(message)
    }

    private func closeIfFinished(
        _ channel: IncomingChannel
    ) throws(ProtocolViolation) {
        guard channel.isOpen, channel.final == channel.next else { return }
        channels.remove(at: channels.position(of: channel.number))
        output.emit(.channelClosed(channel.number))
        slotCount -= channel.slots.count
        lastClosed = channel.number
        _ = closed.insert(channel.number)
        guard closed.ranges.count <= 2 * Limits.channels else {
            throw .channelLimit(channel.number)
        }
    }
}
