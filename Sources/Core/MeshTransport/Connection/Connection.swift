import MeshCrypto
package import MeshWire

/// The connection to one peer: it assembles the plaintext of packets, and dispatches their frames.
///
/// It knows neither keys nor addresses. The endpoint passes opened packets to `receive`, calls `build`
/// until that returns `false`, and calls ``advance(to:)`` at ``deadline(now:)``.
///
/// Each handshake has a *space* of packet numbers. Everything else outlives it, so channels continue
/// across a change of keys and resume after an absence.
package final class Connection {
    /// Whether the peer has been silent for a second.
    package private(set) var isQuiet: Bool = false
    /// Whether the connection has ended and takes no more sends.
    package private(set) var isClosed: Bool = false
    let lanes: Lanes
    let recovery: LossRecovery<Lanes>
    /// The packet that ``build(space:number:now:)`` has assembled.
    let packet: PacketBuilder = PacketBuilder()
    /// Whether that packet is for a path that may drop large datagrams.
    var isSplitting: Bool { rate.isSplitting }
    private(set) var received: (packets: UInt64, bytes: UInt64) = (0, 0)

    private let configuration: TransportConfiguration
    private let rate: SendRate
    private let (quietAfter, keepAlive, acknowledgmentDelay):
        (Nanoseconds, Nanoseconds, Nanoseconds)
    /// The last acknowledgment that was read or written, kept for its memory.
    private var acknowledgment: AcknowledgmentFrame = AcknowledgmentFrame(ranges: [0...0], delay: 0)
    private var peerDatagramBytes: Int = Limits.datagramFloorBytes
    private var sent: (packets: UInt64, bytes: UInt64) = (0, 0)
    private var (lastHeard, lastSent): (Instant, Instant)
    private var isPingOwed: Bool = false
    private var (splitter, joiner): (PacketSplitter, PacketJoiner) = (
        PacketSplitter(), PacketJoiner()
    )

    /// Creates a connection without keys; ``adopt(space:resumed:now:)`` comes next.
    ///
    /// Both ends number the messages of each channel from `firstSequence`.
    package init(
        configuration: TransportConfiguration,
        peer: NodeID = .zero,
        events: TransportEvents? = nil,
        firstSequence: UInt64 = 0,
        now: Instant
    ) {
        var limits: TransportConfiguration = configuration
        // Both ends rely on these windows before SETTINGS arrive.
        limits.channelWindowBytes = max(limits.channelWindowBytes, 256 << 10)
        limits.connectionWindowBytes = max(limits.connectionWindowBytes, 1 << 20)
        limits.messageBytes = min(limits.messageBytes, Limits.messageBytes)
        self.configuration = limits
        (quietAfter, keepAlive) = (
            limits.quietAfter.wholeNanoseconds, limits.keepAlive.wholeNanoseconds
        )
        acknowledgmentDelay = limits.acknowledgmentDelay.wholeNanoseconds
        rate = SendRate(now: now)
        lanes = Lanes(
            configuration: limits,
            firstSequence: firstSequence,
            rate: rate,
            output: LaneOutput(peer: peer, events: events),
            now: now
        )
        recovery = LossRecovery(rate: rate, observer: lanes)
        (lastHeard, lastSent) = (now, now)
    }

    package var statistics: TransportStatistics {
        var figures = TransportStatistics()
        lanes.report(into: &figures)
        recovery.report(into: &figures)
        rate.report(into: &figures)
        (figures.packetsSent, figures.bytesSent) = sent
        (figures.packetsReceived, figures.bytesReceived) = received
        // Probes keep leaving while an acknowledgment is overdue, so the last packet tells the time.
        if let wait = recovery.unacknowledgedSince.map({ max(lastSent, lastHeard) - $0 }),
            wait > (quietAfter + recovery.roundTrip.smoothed * 2).duration
        {
            (figures.unanswered, figures.loss) = (wait, 1)
        }
        return figures
    }

    /// The size of the datagrams that carry messages.
    package var datagramBytes: Int { rate.datagramBytes }

    var health: PathManager.Health {
        PathManager.Health(
            unacknowledgedSince: recovery.unacknowledgedSince,
            probeTimeout: recovery.probeTimeout
        )
    }

    /// Sets the bytes per second above which the path is known to drop packets.
    func limitRate(to limit: Double) { rate.limit = limit }

    /// Sizes packets for the suite that seals them.
    func sizePackets(for suite: Suite) { rate.overhead = PacketOverhead(suite) }

    /// Takes the oldest event of a connection that was created without `events`.
    package func nextEvent() -> ConnectionEvent? { lanes.output.nextEvent() }

    /// Ends every unfinished send with `peerLost` and frees everything; the endpoint tells the peer.
    package func abandon() {
        isClosed = true
        lanes.removeAll()
        recovery.removeSent()
        rate.clearFlight()
    }

    // MARK: Sending

    /// Opens a channel; throws `.channelLimit` beyond 1,024 channels, or for a name above 320 bytes.
    package func openChannel(
        name: [UInt8],
        class trafficClass: TrafficClass
    ) throws(SendError) -> ChannelNumber {
        guard !isClosed else { throw .closed }
        return try lanes.open(name: name, trafficClass)
    }

    /// Takes no more messages on a channel; its reliable messages and `latest` values still arrive.
    package func closeChannel(_ number: ChannelNumber) { lanes.close(number) }

    /// Queues `message` and `trailer` as one message; several connections can share the first part.
    ///
    /// Nothing is queued if it throws.
    package func send(
        trailer: ShortBytes = ShortBytes(),
        _ message: [UInt8],
        on channel: ChannelNumber,
        options: SendOptions = .reliable,
        now: Instant
    ) throws(SendError) -> SendToken {
        try lanes.send(trailer: trailer, message, on: channel, options: options, now: now)
    }

    /// Withdraws a message, unless it has ended already.
    package func cancel(_ token: SendToken) { lanes.cancel(token) }

    /// Queues a datagram for the next packet, without retransmission; returns `false` if it is too large.
    @discardableResult
    package func sendControl(machine: ControlProtocol, _ bytes: [UInt8]) -> Bool {
        !isClosed && lanes.output.frames.send(bytes, machine: machine)
    }

    /// Queues a frame of the endpoint, which is repeated until the peer acknowledges it.
    package func sendEndpointFrame(_ frame: Frame) {
        if !isClosed { lanes.output.frames.send(frame) }
    }

    /// Sends a PING, unless an ack-eliciting packet has left since `instant`.
    package func ping(ifIdleSince instant: Instant) {
        if !isQuiet, recovery.spaces.elements.allSatisfy({ $0.lastElicitingSent <= instant }) {
            isPingOwed = true
        }
    }

    // MARK: Keys and paths

    /// Sends new data in `space` from now on.
    ///
    /// `resumed` means that the peer was absent and has kept its channels, so both ends exchange RESUME.
    package func adopt(space: UInt32, resumed: Bool, now: Instant) {
        if resumed {
            migrate(now: now)
            lanes.output.frames.enqueue(.resume(from: 0))
        }
        recovery.makeCurrent(open(space))
        didHearPeer(now: now)
    }

    /// Retransmits what is unacknowledged in a space whose keys are gone.
    package func retire(space: UInt32, now: Instant) {
        recovery.retire(space, now: now)
    }

    /// Records a number that the endpoint used for a packet of its own.
    ///
    /// A packet that `isOffPath` does not count in the loss figure.
    package func skip(space: UInt32, number: UInt64, isOffPath: Bool = false) {
        open(space).use(number)
        if isOffPath { open(space).exclude(number, isUnsent: false) }
    }

    /// Makes it a violation to acknowledge a number that no packet had.
    package func markUnsent(space: UInt32, number: UInt64) {
        open(space).exclude(number, isUnsent: true)
    }

    /// Starts again on a new path.
    func migrate(now: Instant) {
        recovery.migrate(now: now)
        isPingOwed = true
    }

    private func open(_ space: UInt32) -> PacketSpace { recovery.open(space, now: lastHeard) }

    // MARK: Packets out

    /// Appends the plaintext of one packet, or returns `false` if nothing may leave now.
    package func build(
        space: UInt32,
        number: UInt64,
        into buffer: inout [UInt8],
        now: Instant
    ) -> Bool {
        guard build(space: space, number: number, now: now) else { return false }
        packet.bytes.withBytes { buffer.append(contentsOf: $0) }
        return true
    }

    /// Assembles ``packet``, which must be sealed with `number`; a former space carries only acknowledgments.
    func build(space identifier: UInt32, number: UInt64, now: Instant) -> Bool {
        guard !isClosed, let index = recovery.index(of: identifier) else { return false }
        let isCurrent: Bool = identifier == recovery.currentSpace
        if splitter.hasPieces {
            if isCurrent { finishPiece(number: number, in: recovery.spaces[index], now: now) }
            return isCurrent
        }
        guard
            recovery.spaces[index].incoming.deadline <= now
                || isCurrent && (lanes.hasWork || isPingOwed || rate.isSearchingPath)
        else {
            if isCurrent { rate.beginPacket(hasData: false, now: now) }
            return false
        }
        let space: PacketSpace = recovery.spaces[index]
        rate.chooseSplitting(isCurrentSpace: isCurrent, isStalled: recovery.isStalled(now: now))
        packet.begin(capacity: packetCapacity)
        guard fill(space, isCurrent: isCurrent, now: now) else { return false }
        packet.pad()
        if isSplitting, packet.count > PacketSplitter.capacity, !packet.isPathProbe {
            packet.bytes.withBytes { splitter.begin($0) }
            finishPiece(number: number, in: space, now: now)
        } else {
            didBuild(now: now)
            record(number: number, in: space, now: now)
        }
        return true
    }

    private var packetCapacity: Int {
        // A peer that waits for SETTINGS to tell a new connection from an old one joins no pieces.
        if isSplitting, !lanes.areSettingsAcknowledged { return PacketSplitter.capacity }
        // Repeated probes are small, in case the path has stopped carrying large datagrams.
        return isSplitting || recovery.timeoutCount >= 2
            ? PacketBuilder.floorBytes : rate.packetBytes
    }

    /// Puts the next piece into ``packet``; the whole packet takes the number of its last.
    private func finishPiece(number: UInt64, in space: PacketSpace, now: Instant) {
        packet.splitCount = splitter.writeNext(into: &packet.bytes)
        didBuild(now: now)
        if splitter.hasPieces {
            space.use(number)
        } else {
            record(number: number, in: space, now: now)
        }
    }

    private func didBuild(now: Instant) {
        (sent, lastSent) = ((sent.packets + 1, sent.bytes + UInt64(packet.count)), now)
    }

    private func record(number: UInt64, in space: PacketSpace, now: Instant) {
        recovery.didSend(packet, number: number, in: space, now: now)
        // A second probe leaves even if there is nothing to retransmit.
        if packet.isAckEliciting { isPingOwed = recovery.isProbing }
    }

    private func fill(_ space: PacketSpace, isCurrent: Bool, now: Instant) -> Bool {
        if isCurrent, lanes.output.frames.writeClock(into: packet) || writePathProbe(now: now) {
            return true
        }
        let hasAcknowledgment: Bool = space.incoming.fill(
            &acknowledgment,
            capacity: packet.capacity,
            withPing: isPingOwed,
            now: now
        )
        if hasAcknowledgment { acknowledgment.encode(into: &packet.bytes) }
        if isCurrent {
            if hasAcknowledgment {
                packet.frames.append(.acknowledgment(largest: acknowledgment.ranges[0].upperBound))
            }
            lanes.write(into: packet, recovery: recovery, now: now)
            if !packet.isAckEliciting,
                isPingOwed
                    || packet.count > PacketSplitter.capacity && packet.hasContent
                        && rate.narrowPath.wantsProof(now: now)
            {
                _ = packet.append(.ping)
            }
        }
        guard packet.hasContent || hasAcknowledgment && space.incoming.deadline <= now else {
            return false
        }
        if hasAcknowledgment { space.incoming.didAcknowledge() }
        return true
    }

    /// While the peer is silent, the loss of a probe would say nothing about its size.
    private func writePathProbe(now: Instant) -> Bool {
        guard rate.isSearchingPath, recovery.timeoutCount == 0,
            recovery.roundTrip.hasSample,
            lanes.areSettingsAcknowledged,
            let size = rate.takePathProbe(
                maximum: min(configuration.datagramBytes, peerDatagramBytes),
                now: now
            )
        else { return false }
        packet.makePathProbe(capacity: rate.overhead.capacity(of: size))
        return true
    }

    // MARK: Packets in

    /// Takes the plaintext of one packet, and ignores a duplicate.
    ///
    /// CLOSE and the frames about keys and paths go to `endpoint`, which may end the connection.
    /// If it throws, the peer broke the protocol and the caller closes with `protocolError`.
    package func receive(
        _ content: RawSpan,
        space identifier: UInt32,
        number: UInt64,
        now: Instant,
        endpoint: (Frame) -> Void = { _ in }
    ) throws(ProtocolViolation) {
        received = (received.packets + 1, received.bytes + UInt64(content.byteCount))
        didHearPeer(now: now)
        guard !isClosed else { return }
        let space: PacketSpace = open(identifier)
        guard !space.incoming.contains(number) else { return }
        guard content.first == Frame.Kind.piece else {
            return try dispatch(content, in: space, number: number, now: now, endpoint)
        }
        let outcome: PacketJoiner.Outcome
        do {
            outcome = try joiner.receive(content, space: identifier, number: number)
        } catch {
            throw .malformed(error)
        }
        if !outcome.isLast { space.incoming.record(number, delay: nil, now: now) }
        guard let (whole, last) = outcome.packet else { return }
        try dispatch(whole.raw, in: space, number: last, now: now, endpoint)
    }

    private func dispatch(
        _ content: RawSpan,
        in space: PacketSpace,
        number: UInt64,
        now: Instant,
        _ endpoint: (Frame) -> Void
    ) throws(ProtocolViolation) {
        var (isAckEliciting, isUrgent, isRefused): (Bool, Bool, Bool) = (false, false, false)
        var reader = ByteReader(content)
        while reader.remaining > 0, !isClosed {
            do {
                let kind: UInt8 = try reader.read()
                switch kind {
                case Frame.Kind.padding:
                    // A path probe is almost all padding.
                    while content.integer(at: reader.offset) == UInt64.zero { reader.advance(8) }
                case Frame.Kind.message:
                    var header = MessageHeader(channel: 0, sequence: 0)
                    let bytes: RawSpan = try MessageHeader.read(&reader, header: &header)
                    (isAckEliciting, isUrgent) = (true, isUrgent || header.acknowledgesAtOnce)
                    try lanes.receive(header, bytes, now: now)
                case Frame.Kind.fast:
                    var header = FastHeader(channel: 0, key: 0, sequence: 0)
                    let bytes: RawSpan = try FastHeader.read(&reader, header: &header)
                    (isAckEliciting, isUrgent) = (true, isUrgent || header.acknowledgesAtOnce)
                    if try !lanes.receive(header, bytes, now: now) { isRefused = true }
                case Frame.Kind.acknowledgment:
                    try acknowledgment.read(&reader)
                    try recovery.receive(acknowledgment, in: space, now: now)
                default:
                    let frame = try Frame(kind: kind, reading: &reader)
                    isAckEliciting = isAckEliciting || frame.elicitsAcknowledgment
                    try receive(frame, in: space, now: now, endpoint)
                }
            } catch let error as WireError {
                throw .malformed(error)
            } catch let error as ProtocolViolation {
                throw error
            } catch {
                preconditionFailure("unexpected error: \(error)")
            }
        }
        // Without an acknowledgment, the sender repeats the frames of a refused packet.
        guard !isRefused, !isClosed else { return }
        let delay: Nanoseconds = isUrgent ? 0 : acknowledgmentDelay
        space.incoming.record(number, delay: isAckEliciting ? delay : nil, now: now)
    }

    private func receive(
        _ frame: Frame,
        in space: PacketSpace,
        now: Instant,
        _ endpoint: (Frame) -> Void
    ) throws(ProtocolViolation) {
        switch frame {
        case .acknowledgment(let frame):
            try recovery.receive(frame, in: space, now: now)
        case .control(let number, let bytes):
            guard let machine = ControlProtocol(rawValue: number) else { return }
            lanes.output.emit(.control(machine: machine, bytes))
        case .settings(let settings):
            for setting in settings { apply(setting) }
        case .close:
            abandon()
            endpoint(frame)
        case .authentication, .grant, .pathChallenge, .pathResponse, .relay, .addresses:
            endpoint(frame)
        default: try lanes.receive(frame, now: now)
        }
    }

    private func apply(_ setting: Setting) {
        switch setting.identifier {
        case Setting.Identifier.acknowledgmentDelay:
            // A peer cannot stretch this end's timers by more than a second.
            recovery.peerDelay = Int64(min(setting.value, 1_000_000)) * 1000
        case Setting.Identifier.datagramBytes:
            let size: Int = Int(min(setting.value, UInt64(Limits.datagramCeilingBytes)))
            peerDatagramBytes = max(size, Limits.datagramFloorBytes)
        default: lanes.apply(setting)
        }
    }

    private func didHearPeer(now: Instant) {
        lastHeard = max(lastHeard, now)
        recovery.didHearPeer()
        if exchange(&isQuiet, with: false) { lanes.output.emit(.heard) }
    }

    // MARK: Timers

    /// Runs the timers that are due; `build` then sends what they queued.
    package func advance(to now: Instant) {
        let hasKeys: Bool = !recovery.spaces.isEmpty
        if !isQuiet, hasKeys, now.since(lastHeard) >= quietAfter {
            isQuiet = true
            if !isClosed { lanes.output.emit(.quiet) }
        }
        guard !isClosed else { return }
        if recovery.advance(to: now) { isPingOwed = true }
        lanes.advance(to: now)
        if hasKeys, now.since(lastSent) >= keepAlive { isPingOwed = true }
    }

    /// Returns when to call ``advance(to:)`` and `build` next, if nothing arrives before.
    package func deadline(now: Instant) -> Instant? {
        guard !recovery.spaces.isEmpty else { return nil }
        guard !isClosed else { return isQuiet ? nil : lastHeard.adding(quietAfter) }
        var next: Instant = min(rate.deadline, min(recovery.deadline, lanes.deadline(now: now)))
        if !isQuiet { next = min(next, lastHeard.adding(quietAfter)) }
        if !isPingOwed { next = min(next, lastSent.adding(keepAlive)) }
        return next == .never ? nil : next
    }
}
