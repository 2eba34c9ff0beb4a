import MeshWire

/// Beside somebody who fills the queue: yielding does not help, so the window follows losses (RFC 9438).
extension Drift {
    /// What is known of a rival.
    struct Rival: Sendable {
        /// Rounds in which yielding did not help, less twice those in which it did.
        var rounds = 0
        /// The window from which it began to yield to a queue that stays.
        var yielded = 0.0
        /// When competing ended last.
        var ended = Instant(nanoseconds: .min / 2)
        /// The greatest queueing delay since it began.
        var greatestDelay = 0.0
        /// How the window grows at first.
        var growth: Growth?
        var cubic = Cubic()
        /// When the queue was looked at on purpose last.
        var looked = Instant.zero
        var look: Drain?
    }

    /// A window that doubles each round, until a packet is lost or the queue proves to be one's own.
    ///
    /// Beside a rival the rate follows the window. In a queue of one's own, behind a link that became slower, it cannot.
    struct Growth: Sendable {
        /// The factor of the rate that a doubled window brings at least.
        static let gain = 1.15

        /// Bytes a second in the last round.
        var rate: Double
        var rounds = 0
    }

    /// CUBIC's curve, in packets and seconds.
    struct Cubic: Sendable {
        static let scale = 0.4
        static let beta = 0.7
        /// The same where Reno's window is the greater: TCP sends in pairs and loses more often than who is paced.
        static let renoBeta = 0.6

        var origin = 0.0
        var began = Instant.zero
        var inflection = 0.0
        /// What Reno would have.
        var reno = 0.0
        var lastCut = Instant(nanoseconds: .min / 2)

        mutating func begin(window: Double, maximum: Double, now: Instant) {
            origin = maximum
            began = now
            reno = window
            inflection = Self.cubeRoot(max(maximum - window, 0) / Self.scale)
        }

        func window(at now: Instant, ahead: Double) -> Double {
            let time = now.seconds(since: began) + ahead - inflection
            return origin + Self.scale * time * time * time
        }

        /// By Newton's method, since the standard library has no cube root.
        static func cubeRoot(_ value: Double) -> Double {
            guard value > 0 else { return 0 }
            var root = max(value, 1)
            for _ in 0..<64 {
                let next = (2 * root + value / (root * root)) / 3
                if abs(next - root) <= root * 1e-12 { return next }
                root = next
            }
            return root
        }
    }

    /// Counts rounds in which the queue is long, or stays although the window shrank to a quarter.
    mutating func lookForRival(roundDelay: Double?) {
        // What a round saw itself counts too: behind a cut the delay of before lasts longer than rounds of a few packets.
        let delay = min(queueDelay, roundDelay ?? .infinity)
        let limit =
            max(1.5 * target(ofPackets: max(packets, 16)), baseTime / 4 + 4 * packetTime) + 10
            * delays.noise
        if delay < target, drain == nil { rival.yielded -= (rival.yielded - size) / 4 }
        rival.yielded = max(rival.yielded, size)
        let isInVain = rival.yielded > max(4 * size, 32 * packet)
        if delay > limit || isInVain && delay > target {
            rival.rounds += 1
        } else if delay < target {
            rival.rounds = max(rival.rounds - 2, 0)
        }
        let needed = now.seconds(since: rival.ended) < 10 ? 4 : 8
        guard rival.rounds >= needed, share == 1 else { return }
        mode = .compete
        drain = nil
        test = nil
        rival.growth = Growth(rate: round.rate)
        rival.greatestDelay = delay
        rival.looked = now
        begin(test: nil)
    }

    mutating func compete(_ sample: AckSample, _ gone: Double) {
        let delay = queueDelay
        rival.greatestDelay = max(rival.greatestDelay, delay)
        let sinceCut: Double = now.seconds(since: rival.cubic.lastCut)
        if sample.lostPackets.all > 0 && delay > rival.greatestDelay / 2 && sinceCut >= smoothed
            || isShallowBufferFull && sinceCut >= 6 * smoothed
        {
            rival.cubic.lastCut = now
            let maximum = packets
            let isReno = rival.growth == nil && rival.cubic.reno >= cubicWindow
            size *= isReno ? Cubic.renoBeta : Cubic.beta
            rival.growth = nil
            rival.cubic.begin(window: packets, maximum: maximum, now: now)
            if now.seconds(since: rival.looked) >= 10 { beginLook() }
        }
        guard sample.isFull, rival.look == nil else { return }
        guard rival.growth == nil else {
            size += Double(sample.acknowledged)
            return
        }
        let segments = Double(sample.acknowledged) / packet
        rival.cubic.reno += 3 * (1 - Cubic.beta) / (1 + Cubic.beta) * segments / packets
        let wanted = max(cubicWindow, rival.cubic.reno)
        if wanted > packets {
            size += min((wanted - packets) / packets, 0.5) * Double(sample.acknowledged)
        }
    }

    /// A buffer of a few packets drops a rival's bursts and spares paced packets, so its filling counts as a loss.
    private var isShallowBufferFull: Bool {
        baseTime < Self.localRoundTrip && rival.growth == nil
            && rival.greatestDelay < 24 * packetTime && queueDelay > 0.8 * rival.greatestDelay
    }

    private var cubicWindow: Double { rival.cubic.window(at: now, ahead: smoothed) }

    mutating func endCompeteRound(_ sample: AckSample) {
        if let growth = rival.growth, round.isFull {
            rival.growth = Growth(rate: round.rate, rounds: growth.rounds + 1)
            guard growth.rounds >= 2, round.rate < Growth.gain * growth.rate else { return }
            // The queue is one's own: that is all that the link carries.
            bandwidth.reset(to: round.rate)
            longBandwidth = .greatest(from: now)
            longBandwidth.note(round.rate, window: 10, now: now)
            cruiseAgain()
            return beginDrain()
        }
        if let look = rival.look {
            rival.look = look.afterRound(inFlight: sample.inFlight, packet: packet)
        } else if now.seconds(since: rival.looked) >= 15 {
            beginLook()
        }
        // While it looks, packets of one's own are all that may be in front.
        let own = rival.look == nil ? 0 : 2.5 * packetTime
        guard queueDelay < max(target / 2, own) else { return }
        // The queue is gone, so nobody fills it any more.
        cruiseAgain()
    }

    private mutating func cruiseAgain() {
        mode = .cruise
        size = min(size, window(filling: bandwidth.value))
        rival.growth = nil
        rival.look = nil
        rival.rounds = 0
        rival.yielded = size
        rival.ended = now
        drained = now
        sinceDrain = 0
        begin(test: nil)
    }

    private mutating func beginLook() {
        rival.looked = now
        // So little that a queue of one's own would be gone, however deep it is.
        let share = 0.8 * baseTime / max(baseTime + queueDelay, 1e-9)
        rival.look = Drain(window: size * min(share, 0.35))
    }
}
