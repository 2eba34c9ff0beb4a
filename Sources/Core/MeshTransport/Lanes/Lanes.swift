import MeshWire

/// Both directions of the reliable and the fast lane, which share their channels.
///
/// It passes each frame to the component that it concerns, and knows nothing of packet numbers or keys.
final class Lanes: RecoveryObserver {
    let output: LaneOutput
    let sender: ReliableSender
    let receiver: ReliableReceiver
    private(set) var areSettingsAcknowledged: Bool = false
    private let rate: SendRate
    private let settings: Frame
    private let fastSender: FastSender
    private let fastReceiver: FastReceiver = FastReceiver()
    /// Exists only while the peer sends parity, so that other connections remember no messages.
    private(set) var decoder: ParityDecoder?
    private var nextToken: UInt64 = 0

    init(
        configuration: TransportConfiguration,
        firstSequence: UInt64,
        rate: SendRate,
        output: LaneOutput,
        now: Instant
    ) {
        (self.rate, self.output) = (rate, output)
        sender = ReliableSender(
            configuration: configuration,
            firstSequence: firstSequence,
            rate: rate,
            output: output
        )
        receiver = ReliableReceiver(
            configuration: configuration,
            firstSequence: firstSequence,
            output: output,
            now: now
        )
        fastSender = FastSender(configuration: configuration)
        let delay: Int64 = configuration.acknowledgmentDelay.wholeNanoseconds / 1000
        let idle: Int64 = configuration.idleTimeout.wholeNanoseconds / 1_000_000
        settings = .settings([
            Setting(Setting.Identifier.acknowledgmentDelay, UInt64(max(delay, 0))),
            Setting(Setting.Identifier.channelWindow, UInt64(configuration.channelWindowBytes)),
            Setting(
                Setting.Identifier.connectionWindow,
                UInt64(configuration.connectionWindowBytes)
            ),
            Setting(Setting.Identifier.idleTimeout, UInt64(max(idle, 0))),
            Setting(Setting.Identifier.datagramBytes, UInt64(configuration.datagramBytes)),
            Setting(Setting.Identifier.messageBytes, UInt64(configuration.messageBytes)),
        ])
        output.frames.enqueue(.settings)
    }

    func report(into figures: inout TransportStatistics) {
        sender.report(into: &figures)
        figures.messagesReceived = receiver.deliveredCount
        figures.bufferedBytes = Int(clamping: receiver.heldBytes)
        (figures.fastSent, figures.fastDropped) = fastSender.counts
        (figures.fastReceived, figures.fastStale) = fastReceiver.counts
        figures.controlDropped = output.frames.droppedCount
    }

    func deadline(now: Instant) -> Instant {
        let fast: Instant? = earliest(
            fastSender.isIdle ? nil : fastSender.deadline(now: now),
            fastReceiver.deadline
        )
        return min(sender.deadline, fast ?? .never)
    }

    func advance(to now: Instant) {
        if sender.deadline <= now { sender.expire(now: now) }
        if !fastSender.isIdle { fastSender.advance(frames: output.frames, now: now) }
        if fastReceiver.deadline != nil { fastReceiver.advance(to: now) }
    }

    /// Whether a frame may be waiting to be written.
    var hasWork: Bool { hasData || !output.frames.isEmpty || sender.hasRedundancy }

    /// Frees everything, and ends the unfinished reliable sends with `peerLost`.
    func removeAll() {
        sender.removeAll()
        receiver.removeAll()
        fastSender.removeAll()
        fastReceiver.removeAll()
        output.frames.removeAll()
        decoder = nil
    }

    // MARK: From the application

    func open(name: [UInt8], _ trafficClass: TrafficClass) throws(SendError) -> ChannelNumber {
        guard sender.channels.count < Limits.channels, name.count <= Limits.streamHeaderBytes else {
            throw .channelLimit
        }
        let number: ChannelNumber = sender.open(name, trafficClass)
        output.frames.enqueue(.channelOpen(number))
        return number
    }

    func close(_ number: ChannelNumber) {
        guard number > 1, let channel = outgoing(number) else { return }
        fastSender.close(number, frames: output.frames)
        channel.isClosing = true
        sender.continueClosing(channel)
    }

    func isSettled(_ number: ChannelNumber) -> Bool {
        outgoing(number).map { $0.isOpenAcknowledged && $0.isDrained } ?? true
    }

    func send(
        trailer: ShortBytes,
        _ bytes: [UInt8],
        on number: ChannelNumber,
        options: SendOptions,
        now: Instant
    ) throws(SendError) -> SendToken {
        guard let channel = outgoing(number), !channel.isClosing else { throw .closed }
        let token = SendToken(channel: number, number: nextToken)
        switch options.lane {
        case .reliable:
            try sender.send(
                trailer: trailer,
                bytes,
                token: nextToken,
                on: channel,
                options: options
            )
        case .fast:
            try fastSender.send(
                trailer.count == 0 ? bytes : bytes + trailer.bytes,
                as: token,
                options: options,
                now: now
            )
            if options.isLatest { noteLatest(on: number) }
        }
        nextToken += 1
        return token
    }

    func cancel(_ token: SendToken) {
        if !fastSender.cancel(token) { sender.cancel(token, as: .cancelled) }
    }

    /// A channel does not end while the peer lacks one of its `latest` values.
    private func noteLatest(on number: ChannelNumber) {
        guard let channel = outgoing(number) else { return }
        channel.hasLatest = fastSender.hasLatest(on: number)
        sender.continueClosing(channel)
    }

    // MARK: From the peer

    func receive(
        _ header: MessageHeader,
        _ bytes: RawSpan,
        now: Instant
    ) throws(ProtocolViolation) {
        try receiver.receive(header, bytes, now: now)
        if let closed = receiver.takeClosed() { fastReceiver.close(closed) }
        if decoder != nil { try decode(header, bytes, now: now) }
    }

    @inline(never)
    private func decode(
        _ header: MessageHeader,
        _ bytes: RawSpan,
        now: Instant
    ) throws(ProtocolViolation) {
        guard let active = decoder else { return }
        try receive(restored: active.receive(header, bytes), now: now)
        if active.isUnused { decoder = nil }
    }

    /// Takes messages that parity has restored, as if their frames had arrived.
    private func receive(restored: [ParityMessage], now: Instant) throws(ProtocolViolation) {
        for message in restored {
            let header: MessageHeader = MessageHeader(
                channel: message.channel,
                sequence: message.sequence,
                isUnordered: message.isUnordered
            )
            let bytes: [UInt8] = message.bytes
            let before: UInt64 = receiver.deliveredCount
            try receiver.receive(header, bytes.raw, now: now)
            // No ACK covers the message, so its sender would retransmit it.
            if receiver.deliveredCount > before {
                output.frames.enqueue(.restored(message.channel))
            }
            if let closed = receiver.takeClosed() { fastReceiver.close(closed) }
        }
    }

    /// Returns `false` for a `latest` value that cannot be kept, and so must not be acknowledged.
    func receive(
        _ header: FastHeader,
        _ bytes: RawSpan,
        now: Instant
    ) throws(ProtocolViolation) -> Bool {
        if header.isLatest {
            let isEarly: Bool = receiver.isUnopened(header.channel)
            guard fastReceiver.hasRoom(for: header, bytes: bytes.byteCount, isEarly: isEarly) else {
                return false
            }
        }
        guard let channel = try receiver.channel(header.channel, now: now) else { return true }
        let name: [UInt8]? = channel.isOpen ? channel.name : nil
        try fastReceiver.receive(header, bytes, name: name, output: output, now: now)
        return true
    }

    /// Takes a frame about channels, parity or flow control, and ignores any other.
    func receive(_ frame: Frame, now: Instant) throws(ProtocolViolation) {
        switch frame {
        case .window(let channel, let limit): try sender.raiseWindow(of: channel, to: limit)
        case .windowAll(let limit): sender.raiseConnectionWindow(to: limit)
        case .cancel(let channel, let first, let count):
            // Both numbers are below 2^62.
            try receiver.receiveCancel(channel, first..<first + count, now: now)
        case .channelOpen(let channel, _, let name):
            guard let opened = try receiver.receiveOpen(channel, name: name, now: now)
            else { return }
            fastReceiver.open(channel, name: name, output: output)
            try receiver.drain(opened)
        case .channelClose(let channel, let final):
            try receiver.receiveClose(channel, final: final, now: now)
        case .parity(let parity):
            let active: ParityDecoder = decoder ?? ParityDecoder()
            decoder = active
            try receive(restored: active.receive(parity), now: now)
        case .resume(let points):
            for point in points { try sender.resume(point) }
        default: return
        }
        if let closed = receiver.takeClosed() { fastReceiver.close(closed) }
    }

    func apply(_ setting: Setting) {
        switch setting.identifier {
        case Setting.Identifier.channelWindow: sender.raiseInitialWindow(to: setting.value)
        case Setting.Identifier.connectionWindow: sender.raiseConnectionWindow(to: setting.value)
        case Setting.Identifier.messageBytes:
            sender.peerMessageBytes = Int(min(setting.value, UInt64(Limits.messageBytes)))
        default: return
        }
    }

    // MARK: From loss recovery

    func didResolve(arrived: Int, lost: Int, late: Int) {
        sender.noteLoss(arrived: arrived, lost: lost, late: late)
    }

    func didAcknowledge(_ frame: SentFrame) {
        switch frame {
        case .message(let channel, let sequence, let range),
            .copy(let channel, let sequence, let range):
            sender.didAcknowledge(range, of: sequence, on: channel)
        case .urgent(.settings): areSettingsAcknowledged = true
        case .urgent(.endpoint(let number)): output.frames.didAcknowledge(endpointFrame: number)
        case .urgent(.latest(let channel, let key, let fragment)):
            if fastSender.didAcknowledge(fragment, channel: channel, key: key) {
                noteLatest(on: channel)
            }
        case .urgent(let frame): sender.didAcknowledge(frame)
        case .acknowledgment: return
        }
    }

    func retransmit(_ frame: SentFrame) {
        switch frame {
        case .message(let channel, let sequence, let range):
            sender.retransmit(range, of: sequence, on: channel)
        case .urgent(let frame): if shouldRepeat(frame) { output.frames.enqueue(frame) }
        case .copy, .acknowledgment: return
        }
    }

    private func shouldRepeat(_ frame: UrgentFrame) -> Bool {
        switch frame {
        case .settings: !areSettingsAcknowledged
        case .resume: true
        case .restored: false
        case .channelOpen(let number): outgoing(number)?.isOpenAcknowledged == false
        case .channelClose(let number): outgoing(number)?.isCloseAcknowledged == false
        case .cancel(let number, let sequence): outgoing(number)?.state(of: sequence) == .cancelled
        case .window(let number): receiver.repeatUpdate(for: number)
        case .windowAll: receiver.repeatUpdate(for: nil)
        case .latest(let channel, let key, let fragment):
            fastSender.needsRepeat(fragment, channel: channel, key: key)
        case .endpoint(let number): output.frames.endpointFrame(number) != nil
        }
    }

    @inline(__always)
    private func outgoing(_ number: ChannelNumber) -> OutgoingChannel? {
        sender.channels.channel(number)
    }

    // MARK: Packets

    /// Fills a packet in order of urgency: control frames, control messages, the fast lane, the rest, redundancy.
    func write(
        into packet: PacketBuilder,
        recovery: LossRecovery<Lanes>,
        now: Instant
    ) {
        output.frames.writeDatagrams(into: packet)
        while let frame = output.frames.firstUrgent, write(frame, packet, recovery, now: now) {
            output.frames.removeFirstUrgent()
        }
        let hasWork: Bool = hasData
        rate.beginPacket(hasData: hasWork, now: now)
        if hasWork { writeData(packet, recovery, now: now) }
        if sender.hasRedundancy { sender.writeRedundancy(into: packet, now: now) }
    }

    private var hasData: Bool { !fastSender.isEmpty || !sender.scheduler.isEmpty }

    private func writeData(
        _ packet: PacketBuilder,
        _ recovery: LossRecovery<Lanes>,
        now: Instant
    ) {
        let isProbe: Bool = recovery.isProbing
        if !sender.scheduler.isEmpty(.control), isProbe || rate.allowsControl {
            _ = sender.write(.control, into: packet, now: now)
        }
        if !fastSender.isEmpty, isProbe || rate.allowsFast {
            fastSender.write(into: packet, now: now)
        }
        if isProbe || rate.allowsData {
            if !sender.scheduler.isEmpty(.background) {
                rate.beginBackground(peerDelay: recovery.peerDelay)
            }
            let withBackground: Bool = isProbe || rate.allowsBackground
            while packet.room > 0 {
                if !withBackground, !sender.scheduler.isEmpty(.background) {
                    rate.noteBackgroundBlocked()
                }
                guard
                    let next = sender.scheduler.next(
                        withBackground: withBackground,
                        packetBytes: rate.packetBytes
                    )
                else { break }
                if next == .background { packet.isBackground = true }
                guard sender.write(next, into: packet, now: now) else { break }
            }
        }
        guard !isProbe, hasData else { return }
        rate.noteBacklog(isBackgroundOnly: sender.scheduler.hasOnlyBackground, now: now)
    }

    /// Writes an urgent frame unless it is outdated; returns `false` if it did not fit.
    private func write(
        _ urgent: UrgentFrame,
        _ packet: PacketBuilder,
        _ recovery: LossRecovery<Lanes>,
        now: Instant
    ) -> Bool {
        let frame: Frame?
        switch urgent {
        case .resume(let first):
            return receiver.writeResume(from: first, into: packet)
        case .cancel(let number, let sequence):
            return outgoing(number)?.writeCancel(of: sequence, into: packet) ?? true
        case .latest(let channel, let key, let fragment):
            return fastSender.write(fragment, channel: channel, key: key, into: packet)
        case .settings: frame = settings
        case .restored(let number):
            frame = receiver.channels.channel(number).map {
                .resume([ResumePoint(channel: number, next: $0.next)])
            }
        case .channelOpen(let number):
            frame = outgoing(number).map {
                .channelOpen(channel: number, class: $0.trafficClass, name: $0.name)
            }
        case .channelClose(let number):
            frame = outgoing(number).map { .channelClose(channel: number, final: $0.nextSequence) }
        case .window(let number): frame = windowUpdate(for: number, recovery, now: now)
        case .windowAll: frame = windowUpdate(for: nil, recovery, now: now)
        case .endpoint(let number): frame = output.frames.endpointFrame(number)
        }
        guard let frame else { return true }
        guard packet.append(frame) else { return false }
        packet.frames.append(.urgent(urgent))
        return true
    }

    private func windowUpdate(
        for channel: ChannelNumber?,
        _ recovery: LossRecovery<Lanes>,
        now: Instant
    ) -> Frame? {
        receiver.windowUpdate(
            for: channel,
            roundTrip: recovery.roundTrip.smoothed.duration,
            hasGaps: recovery.spaces.elements.contains { $0.incoming.hasGaps },
            now: now
        )
    }
}
