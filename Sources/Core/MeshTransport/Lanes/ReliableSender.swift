import MeshWire

/// Queues reliable messages, schedules their channels, and retransmits until the peer has them.
///
/// A message gets its sequence number when its first byte leaves, so it can be cancelled without
/// a frame until then. A channel is in the scheduler only while it can put bytes into a packet.
final class ReliableSender {
    let scheduler: ClassScheduler = ClassScheduler()
    var peerMessageBytes: Int = Limits.messageBytes
    private(set) var channels: ChannelTable<OutgoingChannel> = Ring()
    private let output: LaneOutput
    private let rate: SendRate
    private let queueLimit: (channel: Int, connection: Int)
    private let firstSequence: UInt64
    private var nextChannel: ChannelNumber = 0
    private var peerChannelWindow: UInt64 = 256 << 10
    private var credit: SendCredit = SendCredit()
    private var expiries: ExpiryQueue = ExpiryQueue()
    private var redundancy: RedundantSender = RedundantSender()
    /// The cost of all messages that are queued or unacknowledged.
    private var queuedCost: Int = 0
    /// Whether the connection's queue limit has refused a message.
    private var hasRefused: Bool = false
    private var counts: (messages: UInt64, retransmitted: UInt64) = (0, 0)

    init(
        configuration: TransportConfiguration,
        firstSequence: UInt64,
        rate: SendRate,
        output: LaneOutput
    ) {
        queueLimit = (configuration.channelQueueBytes, configuration.connectionQueueBytes)
        (self.firstSequence, self.rate, self.output) = (firstSequence, rate, output)
        for trafficClass in [TrafficClass.control, .background] { _ = open([], trafficClass) }
    }

    var hasRedundancy: Bool { redundancy.hasPending }
    var deadline: Instant { min(redundancy.deadline, expiries.deadline ?? .never) }

    func report(into figures: inout TransportStatistics) {
        figures.queuedBytes = queuedCost
        (figures.messagesSent, figures.retransmittedBytes) = counts
        figures.redundantBytes = redundancy.sentBytes
    }

    // MARK: Channels

    func open(_ name: [UInt8], _ trafficClass: TrafficClass) -> ChannelNumber {
        channels.append(
            OutgoingChannel(
                number: nextChannel,
                name: name,
                trafficClass: trafficClass,
                base: firstSequence,
                limit: peerChannelWindow
            )
        )
        return exchange(&nextChannel, with: nextChannel + 1)
    }

    /// Ends a closing channel once the peer has its name, its messages and its `latest` values.
    @inline(__always)
    func continueClosing(_ channel: OutgoingChannel) {
        guard channel.isClosing, !channel.hasUnstarted else { return }
        if !exchange(&channel.isCloseQueued, with: true) {
            output.frames.enqueue(.channelClose(channel.number))
        } else if channel.isOpenAcknowledged, channel.isCloseAcknowledged, channel.isDrained {
            channels.remove(at: channels.position(of: channel.number))
        }
    }

    /// Ends every unfinished send with `peerLost`.
    func removeAll() {
        for channel in channels.removeAll() {
            for message in channel.messages.elements
            where message.state == .live && message.reportsOutcome {
                output.emit(
                    .outcome(SendToken(channel: channel.number, number: message.token), .peerLost)
                )
            }
        }
        scheduler.removeAll()
        (expiries, queuedCost) = (ExpiryQueue(), 0)
    }

    // MARK: Messages

    @inline(__always)
    func send(
        trailer: ShortBytes,
        _ bytes: [UInt8],
        token: UInt64,
        on channel: OutgoingChannel,
        options: SendOptions
    ) throws(SendError) {
        let size: Int = trailer.count + bytes.count
        guard size <= peerMessageBytes else { throw .tooLarge(size: size, limit: peerMessageBytes) }
        // An empty queue takes a message of any size.
        let cost: Int = size + OutgoingMessage.overhead
        let isChannelFull: Bool =
            channel.queuedCost > 0 && channel.queuedCost + cost > queueLimit.channel
        if isChannelFull
            || queuedCost > 0 && queuedCost + cost > queueLimit.connection
                && channel.trafficClass != .control
        {
            channel.hasRefused = true
            if !isChannelFull { hasRefused = true }
            throw .wouldBlock
        }
        if let expires = options.expires {
            addExpiry(expires, SendToken(channel: channel.number, number: token))
        }
        channel.queuedCost += cost
        queuedCost += cost
        channel.messages.append(
            OutgoingMessage(token: token, trailer: trailer, bytes: bytes, options: options)
        )
        counts.messages += 1
        schedule(channel)
    }

    /// Withdraws a message, unless it has ended already.
    func cancel(_ token: SendToken, as outcome: SendOutcome) {
        guard let channel = channels.channel(token.channel), let place = channel.find(token.number)
        else { return }
        let message: OutgoingMessage = channel.messages[place]
        if place < channel.startedCount {
            credit.unreserve(message.byteCount - message.sentOffset)
            if !message.isWhollySent { scheduleAll() }
            finish(channel, place, as: outcome)
            output.frames.enqueue(.cancel(token.channel, sequence: channel.base + UInt64(place)))
        } else {
            channel.messages[place].end(.cancelled)
            // The overhead counts until the entry leaves the queue.
            dequeue(cost: message.byteCount, channel)
            if message.reportsOutcome { output.emit(.outcome(token, outcome)) }
        }
        schedule(channel)
    }

    func expire(now: Instant) {
        while let token = expiries.popExpired(now: now) { cancel(token, as: .expired) }
    }

    private func addExpiry(_ due: Instant, _ token: SendToken) {
        expiries.insert(ExpiryQueue.Entry(due: due, token: token))
        // The deadlines of finished messages must not pile up.
        guard expiries.count > max(256, 4 * queuedCost / OutgoingMessage.overhead) else { return }
        expiries.compact { channels.channel($0.channel)?.find($0.number) != nil }
    }

    private func finish(_ channel: OutgoingChannel, _ place: Int, as outcome: SendOutcome) {
        channel.messages[place].end(outcome == .delivered ? .delivered : .cancelled)
        queuedCost -= channel.messages[place].cost
        assert(queuedCost >= channel.queuedCost)
        if channel.messages[place].reportsOutcome {
            let token = SendToken(channel: channel.number, number: channel.messages[place].token)
            output.emit(.outcome(token, outcome))
        }
        if hasRefused || channel.hasRefused { reportRoom(channel) }
    }

    private func dequeue(cost: Int, _ channel: OutgoingChannel) {
        channel.queuedCost -= cost
        queuedCost -= cost
    }

    /// Reports the channels that refused a message and have room again.
    private func reportRoom(_ channel: OutgoingChannel) {
        guard !hasRefused || queuedCost <= queueLimit.connection / 4 * 3 else { return }
        func report(_ channel: OutgoingChannel) {
            guard channel.hasRefused, channel.queuedCost <= queueLimit.channel / 2 else { return }
            channel.hasRefused = false
            output.emit(.windowOpened(channel.number))
        }
        if exchange(&hasRefused, with: false) {
            channels.elements.forEach(report)
        } else {
            report(channel)
        }
    }

    /// Forgets the finished messages at a channel's front, which may let more start.
    private func prune(_ channel: OutgoingChannel) {
        let wasAtLimit: Bool = credit.isAtMessageLimit
        credit.finish(messages: channel.prune())
        if wasAtLimit { scheduleAll() } else { schedule(channel) }
        continueClosing(channel)
    }

    // MARK: From the peer

    /// Raises the limit of one channel.
    func raiseWindow(of number: ChannelNumber, to limit: UInt64) throws(ProtocolViolation) {
        guard number < nextChannel else { throw .channelLimit(number) }
        guard let channel = channels.channel(number), limit > channel.limit else { return }
        channel.limit = limit
        schedule(channel)
    }

    /// Raises the limit with which every channel starts.
    func raiseInitialWindow(to limit: UInt64) {
        peerChannelWindow = max(peerChannelWindow, min(limit, 1 << 40))
        for channel in channels.elements { channel.limit = max(channel.limit, peerChannelWindow) }
        scheduleAll()
    }

    func raiseConnectionWindow(to limit: UInt64) {
        if credit.raise(to: limit) { scheduleAll() }
    }

    /// Takes the peer's word that it has delivered everything before a sequence number.
    func resume(_ point: ResumePoint) throws(ProtocolViolation) {
        guard point.channel < nextChannel else { throw .resume(point.channel) }
        guard let channel = channels.channel(point.channel) else { return }
        guard point.next <= channel.nextSequence else { throw .resume(point.channel) }
        guard point.next > channel.base else { return }
        for place in 0..<Int(point.next - channel.base) {
            if channel.messages[place].state == .cancelled {
                channel.messages[place].state = .skipped
            }
            guard channel.messages[place].state == .live else { continue }
            guard channel.messages[place].isWhollySent else { throw .resume(point.channel) }
            finish(channel, place, as: .delivered)
        }
        prune(channel)
    }

    func didAcknowledge(_ range: Range<Int>, of sequence: UInt64, on number: ChannelNumber) {
        guard let channel = channels.channel(number), let place = channel.place(of: sequence),
            channel.messages[place].acknowledge(range)
        else { return }
        finish(channel, place, as: .delivered)
        prune(channel)
    }

    /// Takes the acknowledgment of a CHANNEL_OPEN, CHANNEL_CLOSE or CANCEL.
    func didAcknowledge(_ frame: UrgentFrame) {
        if case .channelOpen(let number) = frame, let channel = channels.channel(number) {
            channel.isOpenAcknowledged = true
            schedule(channel)
            continueClosing(channel)
        } else if case .channelClose(let number) = frame, let channel = channels.channel(number) {
            channel.isCloseAcknowledged = true
            continueClosing(channel)
        } else if case .cancel(let number, let sequence) = frame,
            let channel = channels.channel(number),
            let place = channel.place(of: sequence)
        {
            channel.messages[place].state = .skipped
            prune(channel)
        }
    }

    func retransmit(_ range: Range<Int>, of sequence: UInt64, on number: ChannelNumber) {
        if let channel = channels.channel(number), channel.markLost(range, of: sequence) {
            schedule(channel)
        }
    }

    func noteLoss(arrived: Int, lost: Int, late: Int) {
        redundancy.record(arrived: arrived, lost: lost, late: late)
    }

    // MARK: Packets

    /// Lets the channels of one class write in turn; returns `false` when the packet is full.
    func write(_ trafficClass: TrafficClass, into packet: PacketBuilder, now: Instant) -> Bool {
        while let number = scheduler.popFirst(trafficClass) {
            guard let channel = channels.channel(number) else { continue }
            let before: Int = packet.count
            if !channel.hasLoss
                || channel.writeLost(
                    into: packet,
                    isUrgent: redundancy.isActive,
                    count: &counts.retransmitted
                )
            {
                writeNew(channel, packet, now: now)
            }
            scheduler.spend(packet.count - before, trafficClass, packetBytes: rate.packetBytes)
            guard !channel.canSend(credit) else {
                scheduler.append(number, trafficClass)
                return false
            }
            channel.isScheduled = false
            continueClosing(channel)
        }
        return true
    }

    /// Writes the copies and parity frames that are due.
    func writeRedundancy(into packet: PacketBuilder, now: Instant) {
        redundancy.write(into: packet, channels: channels, rate: rate, now: now)
    }

    private func writeNew(_ channel: OutgoingChannel, _ packet: PacketBuilder, now: Instant) {
        while true {
            let isStarting: Bool = !channel.hasPartial
            for _ in 0..<(isStarting ? channel.dropCancelled() : 0) {
                dequeue(cost: OutgoingMessage.overhead, channel)
                reportRoom(channel)
            }
            guard !isStarting || channel.startNext(for: packet, credit: &credit),
                let size = channel.writeRest(
                    into: packet,
                    isUrgent: redundancy.isActive,
                    credit: &credit
                )
            else { return }
            // Only a message in several fragments can have kept others from starting.
            if size.isFragmented { scheduleAll() }
            if redundancy.isActive, isStarting {
                redundancy.protectNewest(of: channel, rate: rate, now: now)
            }
        }
    }

    private func schedule(_ channel: OutgoingChannel) {
        guard !channel.isScheduled, channel.canSend(credit) else { return }
        channel.isScheduled = true
        scheduler.append(channel.number, channel.trafficClass)
    }

    private func scheduleAll() {
        for index in channels.indices { schedule(channels[index]) }
    }
}
