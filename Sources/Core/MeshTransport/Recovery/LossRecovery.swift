import MeshCrypto
import MeshWire

/// Is told what became of the frames and packets that were sent.
protocol RecoveryObserver: AnyObject {
    func didAcknowledge(_ frame: SentFrame)
    /// The frame was lost, or a probe is to carry it again.
    func retransmit(_ frame: SentFrame)
    /// The numbers of packets that one acknowledgment or timer resolved; `late` ones had been declared lost.
    func didResolve(arrived: Int, lost: Int, late: Int)
}

/// Detects acknowledged and lost packets, measures the round trip and sends probes (RFC 9002).
///
/// Each handshake has its own packet number space. The thresholds grow with observed reordering.
final class LossRecovery<Observer: RecoveryObserver> {
    /// The longest time for which the peer delays an acknowledgment.
    var peerDelay: Nanoseconds = 5 * .millisecond
    private(set) var spaces: Ring<PacketSpace> = Ring()
    /// The space in which new data is sent.
    private(set) var currentSpace: UInt32?
    private(set) var roundTrip: RoundTripEstimator = RoundTripEstimator()
    /// The probe timeouts since the peer was last heard.
    private(set) var timeoutCount: Int = 0
    /// When the first packet since the last acknowledgment left.
    private(set) var unacknowledgedSince: Instant?
    private let rate: SendRate
    private let observer: Observer
    private var probesAllowed: Int = 0
    private var threshold: ReorderingThreshold = ReorderingThreshold()
    private var meter: LinkMeter = LinkMeter()
    private var counts: (lost: UInt64, spurious: UInt64, timeouts: UInt64) = (0, 0, 0)

    init(rate: SendRate, observer: Observer) { (self.rate, self.observer) = (rate, observer) }

    /// Whether the next packet is a probe, which ignores the window and the pacer.
    var isProbing: Bool { probesAllowed > 0 }
    var probeTimeout: Nanoseconds { roundTrip.probeTimeout(peerDelay: peerDelay) }

    /// Whether packets have gone unanswered for so long that their size may be the cause.
    func isStalled(now: Instant) -> Bool {
        guard let wait = unacknowledgedSince.map({ now.since($0) }) else { return false }
        return wait > 200 * .millisecond && wait > 4 * probeTimeout
    }

    func report(into figures: inout TransportStatistics) {
        if roundTrip.hasSample {
            (figures.roundTrip, figures.jitter) = (
                roundTrip.smoothed.duration, roundTrip.variation.duration
            )
            figures.roundTripMinimum = roundTrip.minimum.duration
        }
        (figures.recentRoundTrip, figures.recentJitter) =
            meter.roundTrip ?? (figures.roundTrip, figures.jitter)
        figures.loss = meter.loss
        (figures.packetsLost, figures.packetsLostSpuriously, figures.probeTimeouts) = counts
    }

    // MARK: Spaces

    @inline(__always)
    func index(of space: UInt32) -> Int? {
        for index in spaces.indices where spaces[index].identifier == space { return index }
        return nil
    }

    /// Returns a space, which is added if it is new.
    func open(_ identifier: UInt32, now: Instant) -> PacketSpace {
        if let known = index(of: identifier) { return spaces[known] }
        // The endpoint holds no more than the current, the next and the previous keys.
        if spaces.count > 3 {
            retire(spaces[spaces[0].identifier == currentSpace ? 1 : 0].identifier, now: now)
        }
        spaces.append(PacketSpace(identifier: identifier))
        return spaces[spaces.count - 1]
    }

    func makeCurrent(_ space: PacketSpace) { currentSpace = space.identifier }

    /// Removes a space whose keys are gone, and retransmits what was in flight in it.
    func retire(_ identifier: UInt32, now: Instant) {
        guard let index = index(of: identifier) else { return }
        let space: PacketSpace = spaces.remove(at: index)
        for packet in space.sent.elements where packet.state == .inFlight {
            if packet.isPathProbe { rate.didLose(packet, now: now) } else { rate.land(packet) }
            for position in packet.frames { observer.retransmit(space.frame(at: position)) }
        }
    }

    /// Starts again on a new path, and retransmits what was in flight (RFC 9000, section 9.4).
    func migrate(now: Instant) {
        for space in spaces.elements { loseAll(in: space, now: now) }
        removeSent()
        (roundTrip, unacknowledgedSince, timeoutCount) = (RoundTripEstimator(), nil, 0)
        rate.restart(now: now)
    }

    func removeSent() {
        for space in spaces.elements { space.removeSent() }
    }

    // MARK: Packets

    func didSend(_ packet: PacketBuilder, number: UInt64, in space: PacketSpace, now: Instant) {
        space.use(number)
        guard packet.isAckEliciting else { return }
        if unacknowledgedSince == nil, !packet.isPathProbe { unacknowledgedSince = now }
        if probesAllowed > 0 { probesAllowed -= 1 }
        let byteCount: Int = rate.overhead.datagramBytes(for: packet.splitCount ?? packet.count)
        let stamp: SendRate.Stamp = rate.didSend(
            byteCount,
            isBackground: packet.isBackground,
            now: now
        )
        space.append(packet, number: number, byteCount: byteCount, stamp: stamp, now: now)
    }

    /// Ends the back-off, however long the outage was.
    func didHearPeer() { timeoutCount = 0 }

    // MARK: Acknowledgments

    func receive(
        _ frame: borrowing AcknowledgmentFrame,
        in space: PacketSpace,
        now: Instant
    ) throws(ProtocolViolation) {
        let ranges: Span<ClosedRange<UInt64>> = frame.ranges.span
        let largest: UInt64 = ranges[0].upperBound
        let isLargestNew: Bool = space.largestAcknowledged.map { largest > $0 } ?? true
        let advance: UInt64? = try space.accept(ranges)
        var arrived: UInt64 = 0
        var newest: Int?
        var largestTime: Instant?
        rate.beginSample()
        for position in ranges.indices {
            while let run = space.takeNewlyAcknowledged(in: ranges[position]) {
                arrived += run.upperBound - run.lowerBound + 1
                for index in space.index(from: run.lowerBound)..<space.sent.count {
                    guard space.sent[index].number <= run.upperBound else { break }
                    guard space.sent[index].state != .acknowledged else { continue }
                    let time: Instant = space.sent[index].time
                    if space.sent[index].number == largest { largestTime = time }
                    if newest.map({ space.sent[$0].time < time }) ?? true { newest = index }
                    acknowledge(index, in: space, now: now)
                }
                if run.upperBound == ranges[position].upperBound { break }
            }
        }
        meter.record(sent: advance ?? arrived, arrived: arrived, now: now)
        if isLargestNew, let largestTime {
            let delay: Nanoseconds = min(Int64(min(frame.delay, 1 << 40)) * 1000, peerDelay)
            roundTrip.update(now.since(largestTime), delay: delay, now: now)
            rate.didMeasure(roundTrip)
            meter.record(roundTrip: max(roundTrip.latest - delay, 0))
        }
        detectLoss(in: space, now: now)
        if let newest {
            unacknowledgedSince = nil
            rate.update(newest: space.sent[newest].stamp, sentAt: space.sent[newest].time, now: now)
        }
        space.prune(before: now.adding(-2 * roundTrip.smoothed - 20 * .millisecond))
    }

    @inline(__always)
    private func acknowledge(_ index: Int, in space: PacketSpace, now: Instant) {
        let packet: SentPacket = space.sent[index]
        if packet.state == .lost {
            counts.spurious += 1
            threshold.widen(
                distance: (space.largestAcknowledged ?? packet.number) - packet.number,
                round: rate.round
            )
        }
        rate.didAcknowledge(packet)
        space.resolve(index, as: .acknowledged, now: now)
        for position in packet.frames {
            let frame: SentFrame = space.frame(at: position)
            if case .acknowledgment(let largest) = frame {
                space.incoming.forget(through: largest)
            } else {
                observer.didAcknowledge(frame)
            }
        }
    }

    // MARK: Loss

    /// Declares the packets lost that are too old by number or by time (RFC 9002, section 6.1).
    private func detectLoss(in space: PacketSpace, now: Instant) {
        space.lossTime = .never
        defer {
            let counts: (arrived: Int, lost: Int, late: Int) = rate.sampledPackets
            observer.didResolve(arrived: counts.arrived, lost: counts.lost, late: counts.late)
        }
        guard let largest = space.largestAcknowledged, space.inFlightCount > 0 else { return }
        let delay: Nanoseconds = max(
            threshold.delay(roundTrip: max(roundTrip.smoothed, roundTrip.latest)),
            .millisecond
        )
        let start: Int = space.index(from: exchange(&space.lowestInFlight, with: largest + 1))
        for index in start..<space.sent.count {
            let number: UInt64 = space.sent[index].number
            guard number <= largest else { break }
            guard space.sent[index].state == .inFlight else { continue }
            let due: Instant = space.sent[index].time.adding(delay)
            guard number + threshold.packets <= largest || due <= now else {
                (space.lowestInFlight, space.lossTime) = (
                    min(space.lowestInFlight, number), min(space.lossTime, due)
                )
                continue
            }
            if !space.sent[index].isPathProbe {
                rate.countLoss(
                    space.sent[index],
                    startsRun: index == start || space.sent[index - 1].state != .lost
                )
            }
            lose(index, in: space, now: now)
        }
    }

    /// Declares a packet lost; its frames stay with it, in case it arrives after all.
    private func lose(_ index: Int, in space: PacketSpace, now: Instant) {
        let packet: SentPacket = space.sent[index]
        guard packet.state == .inFlight else { return }
        if !packet.isPathProbe { counts.lost += 1 }
        rate.didLose(packet, now: now)
        space.resolve(index, as: .lost, now: now)
        for position in packet.frames { observer.retransmit(space.frame(at: position)) }
    }

    private func loseAll(in space: PacketSpace, now: Instant) {
        for index in space.sent.indices { lose(index, in: space, now: now) }
        space.lossTime = .never
    }

    // MARK: Timers

    /// When an acknowledgment, a loss or a probe is due next.
    var deadline: Instant {
        var next: Instant = probeDeadline
        for index in spaces.indices {
            next = min(next, min(spaces[index].incoming.deadline, spaces[index].lossTime))
        }
        return next
    }

    /// Runs the timers that are due, and returns whether a probe has to leave.
    func advance(to now: Instant) -> Bool {
        for index in spaces.indices where spaces[index].lossTime <= now {
            rate.beginSample()
            detectLoss(in: spaces[index], now: now)
            rate.control(now: now)
        }
        guard probeDeadline <= now else { return false }
        timeOut(now: now)
        return true
    }

    /// The timeout doubles from the fourth probe on, up to 250 ms unless the round trip needs more.
    private var probeDeadline: Instant {
        var latest: Instant = .distantPast
        for index in spaces.indices where spaces[index].inFlightCount > 0 {
            latest = max(latest, spaces[index].lastElicitingSent)
        }
        guard latest > .distantPast else { return .never }
        let (base, limit): (Nanoseconds, Nanoseconds) = (probeTimeout, 250 * .millisecond)
        guard timeoutCount >= 3, base < limit else { return latest.adding(base) }
        return latest.adding(min(base << min(timeoutCount - 2, 16), limit))
    }

    private func timeOut(now: Instant) {
        timeoutCount += 1
        counts.timeouts += 1
        rate.didTimeOut(consecutive: timeoutCount, now: now)
        // The peer may have dropped the former keys, and would then never acknowledge under them.
        for space in spaces.elements
        where space.identifier != currentSpace && space.inFlightCount > 0 {
            loseAll(in: space, now: now)
        }
        probesAllowed = timeoutCount > 3 ? 1 : 2
        guard !fillProbes() else { return }
        // Probes have carried everything once, so they start again with the oldest packet.
        for space in spaces.elements {
            for index in space.sent.indices { space.sent[index].wasProbed = false }
        }
        _ = fillProbes()
    }

    /// Retransmits the oldest packets that no probe has carried, and returns whether there were any.
    private func fillProbes() -> Bool {
        var left: Int = probesAllowed
        for space in spaces.elements {
            for index in space.sent.indices where left > 0 {
                let packet: SentPacket = space.sent[index]
                guard packet.state == .inFlight, !packet.wasProbed else { continue }
                space.sent[index].wasProbed = true
                if packet.frameCount > 0 || packet.isPathProbe { left -= 1 }
                for position in packet.frames { observer.retransmit(space.frame(at: position)) }
            }
        }
        return left < probesAllowed
    }
}
