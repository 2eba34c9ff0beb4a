package import MeshWire

/// One arrival of a datagram that a link let through.
package struct Delivery: Hashable, Sendable {
    /// How long after it was submitted the datagram arrives.
    package var delay: Duration
    /// The part of ``delay`` until the datagram has left the bottleneck.
    var queueing: Duration = .zero
    /// Whether a queue has marked it as a sign of congestion.
    package internal(set) var isMarked: Bool = false
    /// The bits that arrive flipped, counted from bit 0 of byte 0; mostly none.
    package var flippedBits: [Int]

    /// An arrival `delay` after submission, with these bits flipped.
    package init(delay: Duration, flippedBits: [Int] = []) {
        self.delay = delay
        self.flippedBits = flippedBits
    }

    /// Flips the bits in `bytes` as the link did.
    package func corrupt(_ bytes: inout [UInt8], from start: Int = 0) {
        for bit in flippedBits where start + bit >> 3 < bytes.count {
            bytes[start + bit >> 3] ^= 1 << UInt8(bit & 7)
        }
    }
}

extension [Delivery] {
    /// What a link did to a datagram with these copies, in the words of a packet capture.
    package func verdict(drop: DropCause) -> String {
        guard !isEmpty else { return drop.rawValue }
        return map {
            "\($0.flippedBits.isEmpty ? "delivered" : "corrupted") after \(Double($0.delay.wholeNanoseconds / 1000) / 1000) ms"
        }.joined(separator: ", duplicate ")
    }
}

/// The stage that dropped a datagram, named as in ``LinkCounters``.
package enum DropCause: String, Sendable { case blocked, lost, overflowed }

/// What a link did so far, by stage; counts of datagrams.
package struct LinkCounters: Hashable, Sendable {
    package var submitted: UInt64 = 0
    package var cut: UInt64 = 0
    package var lost: UInt64 = 0
    package var duplicated: UInt64 = 0
    /// The further copies that duplication made.
    package var copies: UInt64 = 0
    package var corrupted: UInt64 = 0
    package var overflowed: UInt64 = 0
    package var reordered: UInt64 = 0
    package var delivered: UInt64 = 0
    /// The datagrams that a ``NetworkEmulator`` still holds.
    package var held: UInt64 = 0
    /// The sum of the delays of what was delivered.
    package var delay: Duration = .zero

    package init() {}

    package mutating func add(_ other: LinkCounters) {
        submitted &+= other.submitted
        cut &+= other.cut
        lost &+= other.lost
        duplicated &+= other.duplicated
        copies &+= other.copies
        corrupted &+= other.corrupted
        overflowed &+= other.overflowed
        reordered &+= other.reordered
        delivered &+= other.delivered
        held &+= other.held
        delay += other.delay
    }
}

/// The faults of one directed link: a datagram and `now` go in, timed deliveries come out.
///
/// The stages stand in a fixed order: cut or outage, loss, duplicate, corrupt, policer, rate and
/// queue, slots, delay and jitter, reorder. The verdicts are a pure function of the seed, the link's
/// name, the time, the datagrams so far and the conditions in force; no other link can change them.
package struct LinkFaults: Sendable {
    /// What the link does; may change at any time.
    package var conditions: LinkConditions {
        didSet {
            if conditions.loss != oldValue.loss { isInBadState = nil }
            if conditions.trace != oldValue.trace { traceQueue.restart() }
        }
    }
    /// What the link did so far.
    package private(set) var counters = LinkCounters()

    /// Why the last datagram without a delivery was dropped.
    private(set) var lastDrop: DropCause = .blocked

    private let streams: Streams
    private var ordinal: UInt64 = 0
    private var requeueCount: UInt64 = 0
    /// The state of the loss chain; `nil` until its first datagram draws it.
    private var isInBadState: Bool?
    private var bucket: PolicerBucket = PolicerBucket()
    private var queue = RateQueue()
    private var traceQueue: TraceQueue = TraceQueue()
    private var codel: CoDel = CoDel()
    /// When the bottleneck will have sent all that waits.
    private var lastExit: Instant = .distantPast
    private var slots: SlotGate = SlotGate()
    private var lastDeparture = Instant(nanoseconds: .min)

    /// The link from `from` to `to`; `incarnation` counts the restarts of the receiver.
    package init(
        _ conditions: LinkConditions,
        seed: UInt64,
        from: String,
        to: String,
        incarnation: UInt32 = 0
    ) {
        self.conditions = conditions
        streams = Streams(seed: seed, from: from, to: to, incarnation: incarnation)
    }

    /// Submits a datagram of `byteCount` bytes and answers when its copies arrive; none if lost.
    package mutating func submit(
        byteCount: Int,
        isECNCapable: Bool = false,
        now: Instant
    ) -> [Delivery] {
        var deliveries: [Delivery] = []
        submit(byteCount: byteCount, isECNCapable: isECNCapable, now: now, into: &deliveries)
        return deliveries
    }

    /// Submits a datagram of `byteCount` bytes and appends when its copies arrive; none if lost.
    package mutating func submit(
        byteCount: Int,
        isECNCapable: Bool = false,
        now: Instant,
        into deliveries: inout [Delivery]
    ) {
        let ordinal = self.ordinal
        self.ordinal &+= 1
        counters.submitted &+= 1
        let isOut: Bool = conditions.outage?.covers(now, streams.outage) ?? false
        if conditions.isDown || isOut || conditions.mtuBytes.map({ byteCount > $0 }) ?? false {
            counters.cut &+= 1
            lastDrop = .blocked
            return
        }
        if isLost(ordinal) {
            counters.lost &+= 1
            lastDrop = .lost
            return
        }
        var copies = 1
        if streams.duplicate.happens(conditions.duplicate, ordinal) {
            copies += max(1, min(8, conditions.copies))
            counters.duplicated &+= 1
            counters.copies &+= UInt64(copies - 1)
        }
        for copy in 0..<copies {
            if let delivery = pass(ordinal, copy: UInt64(copy), byteCount, isECNCapable, now) {
                deliveries.append(delivery)
                counters.delivered &+= 1
                counters.delay += delivery.delay
            }
        }
    }

    /// Returns the counters, and sets them to zero.
    mutating func takeCounters() -> LinkCounters { exchange(&counters, with: LinkCounters()) }

    /// Forgets the datagrams that wait for the bottleneck, which the caller queues again or elsewhere.
    mutating func clearQueue() {
        (queue, traceQueue, slots) = (RateQueue(), TraceQueue(), SlotGate())
        lastDeparture = Instant(nanoseconds: .min)
        lastExit = .distantPast
        codel = CoDel()
    }

    /// Queues a datagram that other conditions have admitted, even if that exceeds the queue's limit.
    mutating func requeue(byteCount: Int, now: Instant) -> Delivery {
        let limit: QueueLimit = conditions.queue
        if case .packets = limit {
            conditions.queue = .packets(.max)
        } else {
            conditions.queue = .bytes(.max)
        }
        let sent: Instant = leaveBottleneck(byteCount, now: now) ?? now
        conditions.queue = limit
        requeueCount &+= 1
        var delivery: Delivery = Delivery(
            delay: departure(after: sent, streams, ~requeueCount) - now
        )
        delivery.queueing = sent - now
        return delivery
    }

    private mutating func isLost(_ ordinal: UInt64) -> Bool {
        switch conditions.loss {
        case .none: return false
        case .independent(let probability):
            return streams.loss.happens(probability, ordinal)
        case .gilbertElliott(let chain):
            let state: Bool
            switch isInBadState {
            // The first datagram finds the chain at rest, so short runs are unbiased too.
            case nil: state = streams.lossStart.happens(chain.badShare, ordinal)
            case true: state = !streams.loss.happens(chain.leaveBad, ordinal)
            case false: state = streams.loss.happens(chain.enterBad, ordinal)
            }
            isInBadState = state
            let probability = state ? chain.lossInBad : chain.lossInGood
            return streams.lossInState.happens(probability, ordinal)
        }
    }

    /// Carries one copy through the stages behind duplication; `nil` if the policer or queue drops it.
    private mutating func pass(
        _ ordinal: UInt64,
        copy: UInt64,
        _ byteCount: Int,
        _ isECNCapable: Bool,
        _ now: Instant
    ) -> Delivery? {
        // Each copy has draws of its own: the stream is shifted by a key of the copy.
        let streams = copy == 0 ? self.streams : self.streams.copy(copy)
        var delivery = Delivery(delay: .zero)
        if byteCount > 0, streams.corrupt.happens(conditions.corrupt, ordinal) {
            delivery.flippedBits = flippedBits(streams, ordinal, byteCount)
            counters.corrupted &+= 1
        }
        let conforms: Bool =
            conditions.policer.map { bucket.admits(byteCount, under: $0, now: now) } ?? true
        delivery.isMarked = conditions.usesCoDel && conforms && signalsCongestion(now: now)
        let survives: Bool = !delivery.isMarked || conditions.usesECN && isECNCapable
        guard conforms, survives, let sent = leaveBottleneck(byteCount, now: now) else {
            counters.overflowed &+= 1
            lastDrop = .overflowed
            return nil
        }
        if sent > now { delivery.queueing = sent - now }
        var departure = departure(after: sent, streams, ordinal)
        if streams.reorder.happens(conditions.reorder, ordinal) {
            departure += min(conditions.reorderBy, .seconds(1))
            counters.reordered &+= 1
        }
        delivery.delay = departure - now
        return delivery
    }

    /// Applies the slots, the delay and the jitter to a datagram that leaves the bottleneck at `exit`.
    private mutating func departure(
        after exit: Instant,
        _ streams: Streams,
        _ ordinal: UInt64
    ) -> Instant {
        var sent: Instant = exit
        if let intervals = conditions.slotIntervals {
            sent = slots.release(at: sent, intervals: intervals, stream: streams.slot)
        }
        var departure = sent + conditions.oneWayDelay(streams.jitter, ordinal)
        // The simulator shuffles simultaneous events, so ordered datagrams must not tie.
        if conditions.keepsOrder { departure = max(departure, lastDeparture + .nanoseconds(1)) }
        lastDeparture = max(lastDeparture, departure)
        return departure
    }

    private mutating func signalsCongestion(now: Instant) -> Bool {
        let rate: Double? =
            conditions.trace?.meanBitsPerSecond ?? conditions.rateBitsPerSecond.map(Double.init)
        guard let rate else { return false }
        let start: Instant = max(now, lastExit)
        return codel.signals(after: start - now, at: start, bitsPerSecond: rate)
    }

    private mutating func leaveBottleneck(_ byteCount: Int, now: Instant) -> Instant? {
        let exit: Instant? =
            if let trace = conditions.trace {
                traceQueue.pass(byteCount, now: now, trace: trace, limit: conditions.queue)
            } else {
                queue.pass(byteCount, now: now, conditions)
            }
        lastExit = exit ?? lastExit
        return exit
    }

    private func flippedBits(_ streams: Streams, _ ordinal: UInt64, _ byteCount: Int) -> [Int] {
        let room = UInt64(byteCount) * 8
        let wanted = UInt64(max(1, min(64, conditions.corruptedBits)))
        var bits: [Int] = []
        // Distinct by construction: the draw is a place, taken places are stepped over.
        for index in 0..<min(wanted, room) {
            var bit = Int(streams.corruptWhere.draw(ordinal &* 64 &+ index) % room)
            while bits.contains(bit) { bit = (bit + 1) % Int(room) }
            bits.append(bit)
        }
        return bits
    }

    /// The draw streams of one link, one a stage.
    private struct Streams: Sendable {
        var loss, lossStart, lossInState, duplicate, corrupt, corruptWhere, jitter,
            reorder, outage, slot: DrawStream

        init(seed: UInt64, from: String, to: String, incarnation: UInt32) {
            func stream(_ name: String) -> DrawStream {
                DrawStream(seed: seed, from: from, to: to, incarnation: incarnation, name: name)
            }
            loss = stream("loss")
            lossStart = stream("loss.start")
            lossInState = stream("loss.state")
            duplicate = stream("duplicate")
            corrupt = stream("corrupt")
            corruptWhere = stream("corrupt.where")
            jitter = stream("jitter")
            reorder = stream("reorder")
            outage = stream("outage")
            slot = stream("slot")
        }

        func copy(_ number: UInt64) -> Streams {
            var copy = self
            func shifted(_ stream: DrawStream) -> DrawStream {
                DrawStream(key: stream.draw(~number))
            }
            copy.corrupt = shifted(corrupt)
            copy.corruptWhere = shifted(corruptWhere)
            copy.jitter = shifted(jitter)
            copy.reorder = shifted(reorder)
            return copy
        }
    }
}
