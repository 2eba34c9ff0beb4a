import MeshWire

/// A paced window on a delay target (`20-transport.md` §5): cut, look, undo.
///
/// Delay, loss and a lower rate each have two causes. The controller answers as if each were its own doing, looks
/// whether the answer helped, and takes it back where it did not. Times are seconds, sizes bytes.
///
/// - Loss: it cuts the window in proportion to the loss rate, observes up to eight windows, and
///   undoes the cut if the loss persists. Loss counts as random without that test only while the
///   queue is nearly empty.
/// - Competing flows: a slower link and a competing flow both leave a standing queue, so it
///   doubles the window. If the rate grows by less than 15 %, the queue is its own.
/// - Shallow buffers: a LAN's buffer may hold less than the target, and drops TCP's bursts rather
///   than paced packets. Below a 4 ms round trip, a loss near the target cuts the window by a
///   fifth. While competing, a nearly full buffer of under 24 packets counts as a loss.
/// - Base delay: a new flow drains the queue after one second, so that it does not mistake
///   another flow's queue for path delay.
/// - Noise: the target grows by about four times the noise for files, and twelve for messages.
struct Drift: Sendable {
    /// What the controller is about.
    enum Mode: Hashable, Sendable {
        /// The window doubles a round, until a queue or the rate says that the path is full.
        case start
        /// The window follows the delay target.
        case cruise
        /// Somebody else fills the queue: the window follows losses, as CUBIC does.
        case compete
    }

    /// A smaller window for a while, so that the queue is gone and the true base shows.
    struct Drain: Sendable {
        var window: Double
        /// Round ends at which so little was in flight.
        var reached = 0
        var rounds: Int = 0

        /// The minimum window and the fast lane's reserve can keep more in flight than a drain asks for.
        static let longestRounds: Int = 8

        /// Returns the drain that goes on after the end of a round, or `nil` if it is over.
        func afterRound(inFlight: Int, packet: Double) -> Drain? {
            var next: Drain = self
            next.rounds += 1
            if Double(inFlight) <= window + packet { next.reached += 1 }
            return next.reached >= 2 || next.rounds >= Self.longestRounds ? nil : next
        }
    }

    /// A cut whose effect is looked at.
    struct LossTest: Sendable {
        var oldWindow: Double
        /// Excess of loss over the allowance, and bytes a second, before the cut.
        var excess: Double
        var rate: Double
        /// Packets after which half of the excess can be told from none.
        var packets: Double
    }

    static let minimumPackets = 2.0
    /// The factor of the target of what yields to everybody (§5.5).
    static let backgroundShare = 0.25
    /// The most loss that is taken for the link's own.
    static let randomLossMaximum = 0.6
    static let initialPackets = 10
    /// The loss of a round with fewer packets varies too much by chance to end the start.
    private static let startLossPackets: Int = 100
    /// The share of lost packets from which the start takes a path for lossy.
    private static let lossyShare: Double = 0.02
    /// The share of lost packets above which the start grows more slowly.
    private static let floodShare: Double = 0.4
    /// The longest round trip of a path that counts as local.
    static let localRoundTrip: Double = 0.004
    /// With no more than this in flight, a connection counts as idle.
    private static let trickleBytes: Double = 6000
    /// Bytes per second above which the hosts limit a flow rather than the link.
    private static let hostLimitedRate: Double = 150e6
    /// The share of lost packets from which such a flow keeps no queue for the hosts.
    private static let hostQueueLossLimit: Double = 0.001
    /// The share from which it makes no allowance for noise either.
    private static let noiseQueueLossLimit: Double = 0.04
    /// More than any link of ours holds; bounds the memory of sent packets.
    static let maximumBytes = 256 << 20

    /// Bytes of a packet, as the path's search leaves it.
    var packet: Double
    /// A factor of the target; a quarter for what yields to everybody.
    let share: Double

    var mode = Mode.start
    var size: Double
    /// Which experiment packets belong to that leave now.
    var tag: UInt32 = 0

    // The path.
    private(set) var delays: DelayEstimator
    private var deficit: RateDeficit
    var bandwidth = RecentMaximum()
    var longBandwidth = HalvedExtreme.greatest(from: .zero)
    var burst = RecentMaximum()

    // The round.
    var round = Round()
    var fullRounds = 0
    /// How much faster than usual the window grows, for a link that became faster.
    var speed = 1.0
    var emptyRounds = 0

    // Loss.
    var randomLoss = 0.0
    var tally = LossTally()
    /// When the first packets of the tag arrived; what came before says nothing of its rate.
    var tallyBegan: Instant?
    var test: LossTest?
    /// Above this the window grows slowly: a cut from there had helped.
    var ceiling = Double.infinity
    /// The share of packets lost, averaged over about 64.
    var loss = 0.0
    /// The same, averaged over about 16 rounds.
    private var lossTrend: Double = 0

    // Start.
    var bestRate = 0.0
    var slowRounds = 0
    var quietTally = LossTally()
    /// What the window grows to as fast as in the start, after an outage.
    var regrowth = 0.0

    // Drain.
    var drain: Drain?
    var drained = Instant.zero
    /// Whether the queue was emptied once, so that the base is known.
    var hasDrained = false
    var sinceDrain = 0

    // A slower link.
    var slice = Slice()
    var slices = (first: Double.infinity, second: Double.infinity)

    var rival = Rival()
    var lastFull = Instant.zero
    /// When more than a trickle was last in flight; a new connection is idle.
    private var lastBusy: Instant = Instant(nanoseconds: .min / 2)
    var now = Instant.zero

    @inline(__always)
    init(packetBytes: Int, share: Double = 1, now: Instant = .zero) {
        packet = Double(packetBytes)
        self.share = share
        size = Double(Self.initialPackets * packetBytes)
        (delays, deficit) = (DelayEstimator(now: now), RateDeficit(now: now))
        longBandwidth = .greatest(from: now)
        drained = now
        lastFull = now
        slice.began = now
    }

    /// Bytes that may be in flight.
    ///
    /// Inlined it reads what it needs; else each look would copy the controller.
    @inline(__always)
    var window: Int {
        var bytes = size
        if let drain { bytes = min(bytes, drain.window) }
        if let look = rival.look { bytes = min(bytes, look.window) }
        return Int(min(max(bytes, Self.minimumPackets * packet), Double(Self.maximumBytes)))
    }

    /// The window in packets.
    @inline(__always)
    var packets: Double { max(size / packet, Self.minimumPackets) }

    /// The least round-trip time of half a minute.
    @inline(__always)
    var baseTime: Double { delays.base }

    @inline(__always)
    var smoothed: Double { delays.smoothed }

    /// How long packets wait in the queue, as the least of the last round trip shows it.
    @inline(__always)
    var queueDelay: Double { delays.queueDelay }

    /// The queueing delay that is aimed at (§5.2).
    ///
    /// It falls with the window, so that equal flows are at rest with equal windows only.
    @inline(__always)
    var target: Double { target(ofPackets: packets) }

    /// The same with a window of so many packets.
    @inline(__always)
    func target(ofPackets packets: Double) -> Double {
        let root = packets.squareRoot().squareRoot()
        return (0.3 / root * max(baseTime, 0.005) + 0.8 * delays.jitter + packetTime) * share
            + extraQueue
    }

    /// What the target allows for noise, and for hosts that are the bottleneck.
    ///
    /// Above the rate of gigabit Ethernet, the hosts need a queue to work in parallel. Under loss that
    /// queue costs more than it gains, because all of it waits at the receiver for each retransmission.
    /// The allowance for noise is smaller, and so pays up to a higher loss rate.
    @inline(__always)
    private var extraQueue: Double {
        let forNoise: Double = delays.noiseAllowance + noiseMargin
        guard bandwidth.value > Self.hostLimitedRate, size > Self.hostLimitedRate * smoothed else {
            return forNoise
        }
        let forHosts: Double = share < 1 ? 0.002 : 0.003
        return forNoise * max(1 - lossTrend / Self.noiseQueueLossLimit, 0)
            + forHosts * max(1 - lossTrend / Self.hostQueueLossLimit, 0)
    }

    /// Keeps the target of other traffic above that of the background class on a noisy path.
    ///
    /// A transfer that starts beside this flow takes part of its queue for the base. The margin
    /// therefore grows while this flow loses rate, until that transfer yields.
    @inline(__always)
    private var noiseMargin: Double {
        share < 1 ? 0 : (8 + min(96 * deficit.value, 24)) * delays.noise
    }

    /// How long the link took for a packet at best in the last ten seconds.
    ///
    /// That of now would be long because of a rival, if there is one, who would never be suspected then.
    @inline(__always)
    var packetTime: Double { longBandwidth.value > 0 ? packet / longBandwidth.value : 0 }

    /// Bytes a second to pace at.
    @inline(__always)
    func rate(smoothed: Nanoseconds) -> Double {
        let seconds = max(smoothed.inSeconds, 1e-6)
        switch mode {
        case .start: return 2 * Double(window) / seconds
        case .cruise, .compete:
            if regrowth > size { return 2 * Double(window) / seconds }
            let expected = baseTime + queueDelay + delays.jitter + target
            return 1.4 * Double(window) / max(min(seconds, expected), 1e-6)
        }
    }

    // MARK: Inputs

    /// Takes what an acknowledgment told, or a timer that declared packets lost.
    mutating func take(_ sample: AckSample, now: Instant) {
        self.now = now
        let gone = Double(sample.acknowledged + sample.lost)
        // A ping that left before a burst says nothing about the path that the burst takes.
        let isPing: Bool = isIdle && gone < Self.trickleBytes / 10
        if !isPing, Double(sample.inFlight) + gone > min(Self.trickleBytes, size / 2) {
            lastBusy = now
        } else if isIdle {
            return restart(now: now)
        }
        note(sample)
        if let roundTrip = sample.roundTrip { note(roundTrip: roundTrip.inSeconds) }
        noteRate(sample)
        if sample.isFull { lastFull = now }
        switch mode {
        case .start:
            // The end of a round confirms a queue only after the window has doubled twice more. On a lossy
            // path, the overflow would take many round trips to repair.
            let delay: Double = (sample.roundTrip?.inSeconds ?? 0) - baseTime
            let isLossy: Bool = quietTally.share >= Self.lossyShare
            // Lost packets count too, unless there are so many that a policer may be dropping them.
            let isFlood: Bool =
                round.tally.packets >= 2 * Self.initialPackets
                && round.tally.share > Self.floodShare
            if sample.isFull, !isLossy || delay <= startQueueLimit {
                size += isFlood ? Double(sample.acknowledged) : gone
            }

            // On a slow link, the queue would overflow long before the round ends.
            if sample.isFull, delay > max(baseTime, 0.03) { leaveStart() }
        case .cruise:
            if sample.lostPackets.all > 0 { yieldToOverflow() }
            cruise(gone, isFull: sample.isFull)
        case .compete: compete(sample, gone)
        }
        if sample.roundEnded { endRound(sample) }
        size = min(max(size, Self.minimumPackets * packet), Double(Self.maximumBytes))
    }

    /// Skips the start on a local path, where round trips are so short that cruising fills it soon enough.
    mutating func skipStart(ifLocal roundTrip: Nanoseconds) {
        guard mode == .start, roundTrip.inSeconds < Self.localRoundTrip else { return }
        size = Self.minimumPackets * packet
        leaveStart()
    }

    /// A probe left since nothing was heard; from the fourth in a row it is an outage.
    mutating func probeTimedOut(consecutive: Int, now: Instant) {
        self.now = now
        guard consecutive == 4 else { return }
        regrowth = max(regrowth, 0.9 * size)
        size = max(size / 2, Self.minimumPackets * packet)
        begin(test: nil)
    }

    /// A pause of either process inflates the smoothed round trip for long, but not the recent minimum.
    @inline(__always)
    var isIdle: Bool { now.seconds(since: lastBusy) > max(1, 4 * delays.current) }

    /// Forgets the path after an idle period, in which it may have changed (RFC 5681 §4.1).
    private mutating func restart(now: Instant) {
        let (next, busy): (UInt32, Instant) = (tag &+ 1, lastBusy)
        self = Drift(packetBytes: Int(packet), share: share, now: now)
        (tag, lastBusy, self.now) = (next, busy, now)
    }

    // MARK: Measuring

    private mutating func note(_ sample: AckSample) {
        if sample.packets.tagged > 0, tallyBegan == nil {
            tallyBegan = now
        } else {
            tally.bytes += Double(sample.acknowledgedOfTag)
        }
        tally.take(sample)
        round.tally.take(sample)
        for _ in 0..<min(sample.packets.all, 256) { loss -= loss / 64 }
        for _ in 0..<min(sample.lostPackets.all, 256) { loss += (1 - loss) / 64 }
        for _ in 0..<min(sample.undonePackets.all, 256) { loss = max(loss - (1 - loss) / 64, 0) }
        round.acknowledged += sample.acknowledged
        if sample.acknowledged > 0 { burst.note(Double(sample.acknowledged)) }
        if sample.isFull { round.isFull = true }
    }

    private mutating func note(roundTrip: Double) {
        let memory: Double = mode == .compete ? 60 : 30
        let baseFell: Bool = delays.record(roundTrip, tolerance: target, memory: memory, now: now)
        // Another flow is draining the queue; joining in lets all of them see it empty.
        if baseFell, mode == .cruise, now.seconds(since: drained) >= 1 { beginDrain() }
    }

    private mutating func noteRate(_ sample: AckSample) {
        slice.bytes += Double(sample.acknowledged)
        guard let rate = sample.rate else { return }
        round.rates.total += rate
        round.rates.count += 1
        if !sample.isApplicationLimited || rate > bandwidth.value {
            bandwidth.note(rate)
            longBandwidth.note(rate, window: 10, now: now)
        }
    }

    // MARK: Rounds

    /// How much the rounds' minima vary on an even link, because packets are whole and some are lost.
    private var delayResolution: Double {
        let steps: Double = packetTime * (0.5 + 8 * loss)
        // A transfer that noise has held back so far takes the link for slower than it is.
        return share < 1 ? min(steps, baseTime / 48) : steps
    }

    private mutating func endRound(_ sample: AckSample) {
        let roundDelay: Double? = delays.endRound(resolution: delayResolution, now: now)
        if round.isFull, mode != .start, drain == nil {
            deficit.record(Double(window) / max(smoothed, 1e-6), now: now)
        }
        lossTrend += (loss - lossTrend) / 16
        let delay: Double = roundDelay ?? 0
        let isQuiet = delay < baseTime / 8
        if isQuiet { quietTally.add(round.tally) }
        fullRounds = round.isFull ? fullRounds + 1 : 0
        switch mode {
        case .start: endStartRound(delay, sample)
        case .cruise: endCruiseRound(sample, delay: roundDelay)
        case .compete: endCompeteRound(sample)
        }
        if !round.isFull, now.seconds(since: lastFull) >= 10 {
            // Nobody knows any more what the path takes.
            lastFull = now
            size = max(size / 2, min(size, Double(Self.initialPackets) * packet))
        }
        bandwidth.endRound()
        burst.endRound()
        round = Round()
    }

    /// The queueing delay above which the start takes the path for full.
    private var startQueueLimit: Double { max(baseTime / 4, 2 * target, 0.0005) }

    private mutating func endStartRound(_ delay: Double, _ sample: AckSample) {
        guard round.isFull else { return }
        let rate = bandwidth.value
        if rate < bestRate * 1.25 {
            slowRounds += 1
        } else {
            slowRounds = 0
            bestRate = rate
        }
        let hasLoss: Bool =
            slowRounds >= 1 && round.tally.packets >= Self.startLossPackets
            && round.tally.share > quietTally.share + 0.1
        guard delay > startQueueLimit || slowRounds >= 3 || hasLoss else { return }
        leaveStart()
    }

    private mutating func leaveStart() {
        let rate: Double = bandwidth.value
        randomLoss = min(quietTally.share, 0.3)
        if rate > 0 { size = min(size, rate * baseTime / (1 - randomLoss) + burst.value) }
        mode = .cruise
        drained = now
        begin(test: nil)
    }

    /// What is known of the round that runs.
    struct Round: Sendable {
        var acknowledged = 0
        var isFull = false
        var tally = LossTally()
        var rates = (total: 0.0, count: 0.0)

        /// The mean delivery rate.
        var rate: Double { rates.count > 0 ? rates.total / rates.count : 0 }
    }

    /// Bytes that arrived in a part of a round trip.
    struct Slice: Sendable {
        var began = Instant.zero
        var bytes = 0.0
    }
}

/// Packets of one experiment, or of one round: how many arrived, how many did not.
struct LossTally: Sendable {
    var arrived = 0
    var lost = 0
    var runs = 0
    /// Bytes that arrived.
    var bytes = 0.0

    var packets: Int { arrived + lost }
    var share: Double { packets > 0 ? Double(lost) / Double(packets) : 0 }
    /// The mean length of a run of losses.
    var runLength: Double { runs > 0 ? max(Double(lost) / Double(runs), 1) : 1 }

    mutating func take(_ sample: AckSample) {
        arrived += sample.packets.tagged + sample.undonePackets.tagged
        lost = max(lost + sample.lostPackets.tagged - sample.undonePackets.tagged, 0)
        runs += min(sample.lossRuns, sample.lostPackets.tagged)
    }

    mutating func add(_ other: LossTally) {
        arrived += other.arrived
        lost += other.lost
        runs += other.runs
    }
}
