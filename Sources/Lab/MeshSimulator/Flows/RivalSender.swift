import MeshWire

/// A TCP sender under CUBIC (RFC 9438) as Linux has it, with HyStart and a recovery by selective acknowledgments.
///
/// It is a model for the tests of sharing: every segment is new, the link keeps their order, and every second one is
/// answered, so that they leave in pairs, as those of the kernel do. Windows are in segments, times in seconds.
struct RivalSender: Sendable {
    /// Bytes of a segment's data, and of the datagram that takes as much of a link.
    static let segmentBytes = (data: 1448, datagram: 1472)
    private static let beta = 0.7

    /// The number of the next segment.
    private(set) var next: UInt64 = 0
    private var window = 10.0
    private var threshold = Double.infinity
    private var inFlight = Queue<(number: UInt64, time: Instant)>()
    private var least = Double.infinity
    private var smoothed = 0.0

    // CUBIC's curve.
    private var began: Instant?
    private var maximum = 0.0
    private var origin = 0.0
    private var inflection = 0.0
    private var reno = 0.0

    /// Until this segment is answered losses belong to the same event, and the window falls to the threshold.
    private var recovery: UInt64?

    // HyStart's round.
    private var roundEnd: UInt64 = 0
    private var roundBegan = Instant.zero
    private var lastAnswer = Instant.zero
    private var roundSamples = 0
    private var roundLeast = Double.infinity

    /// When everything in flight is taken for lost.
    var deadline: Instant? {
        inFlight.last.map { $0.time + .nanoseconds(Int64((max(0.2, 2 * smoothed)) * 1e9)) }
    }

    /// The number of a segment to send now, if the window has room.
    mutating func send(now: Instant) -> UInt64? {
        guard Double(inFlight.count) < window else { return nil }
        defer { next += 1 }
        inFlight.append((next, now))
        return next
    }

    /// A segment's acknowledgment came; what was sent before it and is not answered is lost.
    mutating func answered(_ number: UInt64, now: Instant) {
        var lost = false
        while let segment = inFlight.first, segment.number <= number {
            _ = inFlight.popFirst()
            if segment.number < number {
                lost = true
            } else {
                note(now.seconds(since: segment.time))
            }
        }
        if let end = recovery {
            // Proportional rate reduction: three in ten stay away for a round trip.
            window = max(window - (1 - Self.beta), threshold)
            if number >= end {
                recovery = nil
                window = threshold
            }
        } else if lost {
            lose()
        } else if window < threshold {
            window += 1
            leaveSlowStart(number, now: now)
        } else {
            avoidCongestion(now: now)
        }
    }

    /// Nothing was heard for long.
    mutating func timeOut(now: Instant) {
        guard let deadline, deadline <= now else { return }
        inFlight.removeAll()
        threshold = max(window * Self.beta, 2)
        // A segment alone is never answered here: the model has no delayed acknowledgment.
        window = 2
        recovery = nil
        began = nil
    }

    private mutating func note(_ roundTrip: Double) {
        least = min(least, roundTrip)
        smoothed += (roundTrip - smoothed) / (smoothed == 0 ? 1 : 8)
        roundSamples += 1
        if roundSamples <= 8 { roundLeast = min(roundLeast, roundTrip) }
    }

    private mutating func lose() {
        maximum = window < maximum ? window * (1 + Self.beta) / 2 : window
        threshold = max(window * Self.beta, 2)
        recovery = next
        began = nil
    }

    /// Ends the slow start at the first sign of a queue, or when answers come without a pause for half a round trip.
    private mutating func leaveSlowStart(_ number: UInt64, now: Instant) {
        if number >= roundEnd {
            roundEnd = next
            roundBegan = now
            lastAnswer = now
            roundSamples = 0
            roundLeast = .infinity
        }
        guard window >= 16 else { return }
        if now.seconds(since: lastAnswer) <= 0.002 {
            lastAnswer = now
            if now.seconds(since: roundBegan) > least / 2 { threshold = window }
        }
        let margin = min(max(least / 8, 0.004), 0.016)
        if roundSamples >= 8, roundLeast > least + margin { threshold = window }
    }

    private mutating func avoidCongestion(now: Instant) {
        if began == nil {
            began = now
            origin = max(maximum, window)
            inflection = Self.cubeRoot(max(maximum - window, 0) / 0.4)
            reno = window
        }
        let time = now.seconds(since: began ?? now) + least - inflection
        let target = min(origin + 0.4 * time * time * time, 1.5 * window)
        reno += 3 * (1 - Self.beta) / (1 + Self.beta) / window
        window += max((max(target, reno) - window) / window, 0.01 / window)
    }

    private static func cubeRoot(_ value: Double) -> Double {
        var (low, high) = (0.0, max(value, 1))
        for _ in 0..<64 {
            let middle = (low + high) / 2
            if middle * middle * middle < value { low = middle } else { high = middle }
        }
        return low
    }
}

extension Instant {
    fileprivate func seconds(since earlier: Instant) -> Double {
        Double((self - earlier).wholeNanoseconds) / 1e9
    }
}
