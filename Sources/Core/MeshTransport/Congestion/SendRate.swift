import MeshCrypto
import MeshWire

/// Decides how much may be sent, and in datagrams of which size.
///
/// The background class has a second congestion window inside the first. Delivery rates are sampled
/// as in draft-cheng-iccrg-delivery-rate-estimation.
final class SendRate {
    /// The state of the sampler and of the controllers when a packet left.
    struct Stamp: Sendable, BitwiseCopyable {
        fileprivate let delivery: Delivery
        /// The bytes that were sent before it, without path probes.
        fileprivate let position: Int
        fileprivate let isApplicationLimited: Bool
        fileprivate let tag: UInt32
        /// `nil` unless the packet holds background data.
        fileprivate let backgroundTag: UInt32?
    }

    /// The bytes acknowledged so far, when they last grew, and when the packet behind that had left.
    fileprivate struct Delivery: Sendable, BitwiseCopyable {
        var bytes: UInt64 = 0
        var time: Instant = .zero
        var sentAt: Instant = .zero
    }

    /// The packets that the fast lane may have in flight beyond the window; control messages get one.
    private static let reservePackets: Int = 8
    /// The packets in flight while they are split for a path that is not yet known to be narrow.
    private static let tentativeSplitPackets: Int = 32

    /// Whether the current packet is for a path that may drop large datagrams.
    private(set) var isSplitting: Bool = false
    /// The bytes per second above which the path is known to drop packets.
    var limit: Double = .infinity
    /// The bytes of frames that fit into a packet.
    private(set) var packetBytes: Int = PacketBuilder.floorBytes
    /// What sealing adds to a packet under the current keys.
    var overhead: PacketOverhead = PacketOverhead(.chacha20Poly1305) { didSet { resizePackets() } }
    /// When the pacer lets waiting data leave.
    private(set) var deadline: Instant = .never
    /// Identifies the current round trip by the bytes that were delivered when it began.
    private(set) var round: UInt64 = 0
    private(set) var smoothedRoundTrip: Nanoseconds = RoundTripEstimator.initial
    private var minimumRoundTrip: Nanoseconds = RoundTripEstimator.initial
    private(set) var narrowPath: NarrowPathDetector = NarrowPathDetector()
    private var path: PathSearch = PathSearch()
    private var congestion: Drift
    private var background: Drift
    private var pacer: Pacer
    private var policer: PolicerDetector = PolicerDetector()
    private var inFlight: (all: Int, background: Int) = (0, 0)
    /// Whether a window or the pacer held data back.
    private var isLimited: (now: Bool, lastRound: Bool, background: Bool) = (false, false, false)
    private var delivery: Delivery = Delivery()
    /// Until this many bytes are delivered, rate samples measure the application.
    private var applicationLimitedUntil: UInt64 = 0
    private var average: (rate: Double, since: Instant, bytes: UInt64)
    /// What the current acknowledgment or timer has shown so far.
    private var samples: AckSamples = AckSamples()
    private var blackHoles: UInt64 = 0

    init(now: Instant) {
        congestion = Drift(packetBytes: packetBytes, now: now)
        background = Drift(packetBytes: packetBytes, share: Drift.backgroundShare, now: now)
        pacer = Pacer(packetBytes: packetBytes, now: now)
        average = (0, now, 0)
    }

    var isSearchingPath: Bool {
        narrowPath.isNarrow ? narrowPath.isAwaitingProbe : path.isSearching
    }
    var datagramBytes: Int { path.datagramBytes }
    /// The bytes per second that may leave.
    var pacingRate: Double {
        min(congestion.rate(smoothed: smoothedRoundTrip), min(limit, policer.limit))
    }
    var hasWindow: Bool { isWindowOpen && !awaitsSplitVerdict }
    private var isWindowOpen: Bool { inFlight.all < congestion.window }
    /// An outage looks like a narrow path at first, so few packets are split until probes tell them apart.
    private var awaitsSplitVerdict: Bool {
        isSplitting && !narrowPath.isConfirmed
            && inFlight.all >= Self.tentativeSplitPackets * PacketBuilder.floorBytes
    }
    var isQueueShort: Bool { congestion.queueDelay <= congestion.target }
    var allowsData: Bool { hasWindow && pacer.isOpen() }
    var allowsBackground: Bool { inFlight.background < background.window }
    /// Control messages are not paced.
    var allowsControl: Bool { inFlight.all < congestion.window + PacketBuilder.floorBytes }

    /// The fast lane may borrow from the pacer.
    var allowsFast: Bool {
        inFlight.all < congestion.window + Self.reservePackets * PacketBuilder.floorBytes
            && pacer.isOpen(debt: 4 * PacketBuilder.floorBytes)
    }

    func report(into figures: inout TransportStatistics) {
        figures.pacingRate = min(congestion.rate(smoothed: smoothedRoundTrip), policer.limit)
        (figures.windowBytes, figures.inFlightBytes) = (congestion.window, inFlight.all)
        (figures.datagramBytes, figures.blackHoles) = (datagramBytes, blackHoles)
        figures.deliveryRate = average.rate
        if narrowPath.isConfirmed { figures.datagramBytes = NarrowPathDetector.datagramBytes }
    }

    /// Forgets what was learned about the path.
    func restart(now: Instant) {
        assert(inFlight == (0, 0))
        let fresh: SendRate = SendRate(now: now)
        (path, packetBytes, pacer) = (fresh.path, fresh.packetBytes, fresh.pacer)
        (congestion, background, policer) = (fresh.congestion, fresh.background, fresh.policer)
        narrowPath = fresh.narrowPath
        (smoothedRoundTrip, minimumRoundTrip) = (fresh.smoothedRoundTrip, fresh.minimumRoundTrip)
    }

    func clearFlight() { inFlight = (0, 0) }

    // MARK: Sending

    /// Decides whether the next packet is split, which one of a former space never is.
    @inline(__always)
    func chooseSplitting(isCurrentSpace: Bool, isStalled: Bool) {
        isSplitting = isCurrentSpace && (narrowPath.isNarrow || isStalled)
    }

    /// Prepares for a packet; without data to send, the coming rate samples measure the application.
    func beginPacket(hasData: Bool, now: Instant) {
        deadline = .never
        if hasData {
            refill(now: now)
        } else if isWindowOpen {
            markApplicationLimited()
        }
    }

    /// Background transfers start to many peers at once, and slow start would overfill a shared local queue.
    func beginBackground(peerDelay: Nanoseconds) {
        background.skipStart(ifLocal: minimumRoundTrip - peerDelay)
    }

    func noteBackgroundBlocked() { isLimited.background = true }

    /// Records that data still waits after a packet was filled.
    func noteBacklog(isBackgroundOnly: Bool, now: Instant) {
        if !allowsData {
            (isLimited.now, isLimited.background) = (true, true)
            if awaitsSplitVerdict { markApplicationLimited() }
            guard hasWindow else { return }
            deadline = pacer.opens(rate: pacingRate, packetBytes: packetBytes, now: now)
        } else if isBackgroundOnly {
            markApplicationLimited()
        }
    }

    /// Returns the datagram size to probe now, up to `maximum`, if there is one.
    func takePathProbe(maximum: Int, now: Instant) -> Int? {
        // No timer would wake an idle sender for the pacer, and these probes are one per round trip.
        guard !narrowPath.isNarrow else {
            return isWindowOpen && narrowPath.takeProbe(now: now) ? Limits.datagramFloorBytes : nil
        }
        guard allowsData else { return nil }
        let size: Int? = path.probe(maximum: maximum, rate: sizingRate, now: now)
        path.isResting = size == nil
        return size
    }

    /// Counts an ack-eliciting datagram as in flight.
    func didSend(_ byteCount: Int, isBackground: Bool, now: Instant) -> Stamp {
        path.left(full: byteCount > path.datagramBytes - PacketBuilder.fragmentMinimum)
        refill(now: now)
        pacer.spend(byteCount)
        // Idle time belongs to no sample.
        if inFlight.all == 0 { (delivery.time, delivery.sentAt) = (now, now) }
        inFlight.all += byteCount
        if isBackground { inFlight.background += byteCount }
        return Stamp(
            delivery: delivery,
            position: policer.didSend(byteCount > path.datagramBytes ? 0 : byteCount),
            isApplicationLimited: delivery.bytes < applicationLimitedUntil,
            tag: congestion.tag,
            backgroundTag: isBackground ? background.tag : nil
        )
    }

    // MARK: Feedback

    /// Starts to collect what an acknowledgment or a loss timer shows.
    func beginSample() { samples = AckSamples() }

    var sampledPackets: (arrived: Int, lost: Int, late: Int) {
        (samples.all.packets.all, samples.all.lostPackets.all, samples.all.undonePackets.all)
    }

    @inline(__always)
    func didMeasure(_ roundTrip: RoundTripEstimator) {
        (smoothedRoundTrip, minimumRoundTrip) = (roundTrip.smoothed, roundTrip.minimum)
        samples.all.roundTrip = roundTrip.latest
    }

    /// Takes a packet out of flight without drawing a conclusion.
    @inline(__always)
    func land(_ packet: SentPacket) {
        inFlight.all -= packet.byteCount
        if packet.stamp.backgroundTag != nil { inFlight.background -= packet.byteCount }
        assert(0 <= inFlight.background && inFlight.background <= inFlight.all)
    }

    /// Takes a packet that was in flight, or had been declared lost.
    @inline(__always)
    func didAcknowledge(_ packet: SentPacket) {
        let (bytes, wasLost): (Int, Bool) = (packet.byteCount, packet.state == .lost)
        if packet.stamp.delivery.bytes >= round { samples.all.roundEnded = true }
        samples.all.arrived(bytes, isTagged: packet.stamp.tag == congestion.tag, wasLost: wasLost)
        if let tag = packet.stamp.backgroundTag {
            samples.background.arrived(bytes, isTagged: tag == background.tag, wasLost: wasLost)
        }
        if !wasLost {
            land(packet)
        } else if !packet.isPathProbe {
            policer.didArriveLate(bytes, at: packet.stamp.position)
        }
        path.arrived(bytes, sent: packet.time)
        if packet.isPathProbe, bytes > Limits.datagramFloorBytes { path.probeArrived(bytes) }
        if !packet.isSplit { narrowPath.didArrive(bytes, sentAt: packet.time) }
    }

    /// Counts a loss as a possible sign of congestion.
    func countLoss(_ packet: SentPacket, startsRun: Bool) {
        policer.didLose(
            packet.byteCount,
            at: packet.stamp.position,
            sentAt: packet.time,
            isApplicationLimited: packet.stamp.isApplicationLimited
        )
        if startsRun { samples.all.lossRuns += 1 }
        samples.all.lost(packet.byteCount, isTagged: packet.stamp.tag == congestion.tag)
        guard let tag = packet.stamp.backgroundTag else { return }
        samples.background.lost(packet.byteCount, isTagged: tag == background.tag)
    }

    /// Takes a lost packet out of flight, and considers whether it was too large for the path.
    func didLose(_ packet: SentPacket, now: Instant) {
        land(packet)
        guard !packet.isSplit else { return }
        if !packet.isPathProbe {
            narrowPath.didLose(packet.byteCount, sentAt: packet.time, now: now)
            guard path.lost(packet.byteCount, sent: packet.time, loss: congestion.loss) else {
                return
            }
            blackHoles += 1
            resizePackets()
        } else if packet.byteCount > Limits.datagramFloorBytes {
            path.probeLost(packet.byteCount, loss: congestion.loss, now: now)
        } else {
            narrowPath.didLoseProbe(now: now)
        }
    }

    func didTimeOut(consecutive count: Int, now: Instant) {
        if count >= 3 { policer.interrupt(now: now) }
        congestion.probeTimedOut(consecutive: count, now: now)
        background.probeTimedOut(consecutive: count, now: now)
    }

    /// Samples the delivery rate since `newest` left, and passes an acknowledgment to the controllers.
    func update(newest: Stamp, sentAt: Instant, now: Instant) {
        let before: Delivery = newest.delivery
        let bytes: UInt64 = delivery.bytes + UInt64(samples.all.acknowledged + samples.all.undone)
        delivery = Delivery(bytes: bytes, time: now, sentAt: sentAt)
        let interval: Nanoseconds = max(now.since(before.time), sentAt.since(before.sentAt))
        // A shorter interval only shows the receiver's batching.
        if interval > max(minimumRoundTrip / 2, 10_000) {
            samples.all.rate = Double(bytes - before.bytes) / interval.inSeconds
            samples.all.isApplicationLimited = newest.isApplicationLimited
        }
        samples.all.isFull = isLimited.now || isLimited.lastRound
        if policer.needsReview { reviewPolicer(acknowledged: newest.position, now: now) }
        control(now: now)
        if samples.all.roundEnded { beginRound(now: now) }
    }

    /// Passes samples to the controllers; to the background's only while it is in use.
    func control(now: Instant) {
        samples.all.inFlight = inFlight.all
        let wasStarting: Bool = congestion.mode == .start
        congestion.take(samples.all, now: now)
        // The packets that the start has left in flight overflow its queue, which is no policer.
        if wasStarting, congestion.mode != .start, !isQueueShort { policer.interrupt(now: now) }
        guard inFlight.background > 0 || samples.background.packets.all > 0 else { return }
        let sample: AckSample = samples.yielding(
            isFull: isLimited.background,
            inFlight: inFlight.background
        )
        background.take(sample, now: now)
    }

    @inline(never)
    private func reviewPolicer(acknowledged position: Int, now: Instant) {
        // The recent minimum lags a round trip behind a queue that has just filled.
        let latest: Double = (samples.all.roundTrip?.inSeconds ?? 0) - congestion.baseTime
        let state: PolicerDetector.Path = PolicerDetector.Path(
            roundTrip: max(minimumRoundTrip, Nanoseconds(congestion.baseTime * 1e9)),
            packetBytes: packetBytes,
            isStarting: congestion.mode == .start,
            hasQueue: congestion.queueDelay > congestion.target / 2
                || latest > 2 * congestion.target,
            windowRate: congestion.rate(smoothed: smoothedRoundTrip)
        )
        let before: Double = policer.limit
        policer.review(acknowledged: position, path: state, now: now)
        if policer.limit < before { pacer.empty(now: now) }
    }

    private func beginRound(now: Instant) {
        round = delivery.bytes
        path.isResting = false
        if path.fit(rate: sizingRate) { resizePackets() }
        isLimited = (false, isLimited.now, false)
        let elapsed: Double = now.seconds(since: average.since)
        guard elapsed > 0.001 else { return }
        let rate: Double = Double(delivery.bytes - average.bytes) / elapsed
        average = (average.rate + (rate - average.rate) / 4, now, delivery.bytes)
    }

    /// The rate for which datagrams are sized; that of an idle path is unknown.
    private var sizingRate: Double { congestion.isIdle ? 0 : pacingRate }

    private func resizePackets() {
        packetBytes = overhead.capacity(of: path.datagramBytes)
        (congestion.packet, background.packet) = (Double(packetBytes), Double(packetBytes))
    }

    private func markApplicationLimited() {
        applicationLimitedUntil = delivery.bytes + UInt64(max(inFlight.all, 1))
    }

    private func refill(now: Instant) {
        guard now > pacer.filled else { return }
        pacer.refill(rate: pacingRate, packetBytes: packetBytes, base: minimumRoundTrip, now: now)
    }
}
