import MeshWire

/// Finds a token-bucket policer, and limits the pacing rate to what it passes.
///
/// A policer drops packets without queueing them, so a delay-based controller takes its loss for
/// random. After significant loss, the detector paces just below the delivered rate for a trial. Loss
/// that remains is the link's own, and the limit is lifted. If the loss ends, the limit stays and
/// rises ever faster, until the loss returns or the policer is evidently gone.
///
/// Loss may also end by chance, so the steps are large and quick until two trials agree on the
/// rate. The limit is lifted above four times the measured rate once the window no longer exceeds
/// it, or 30 s after the last trial.
struct PolicerDetector: Sendable {
    /// What the detector needs to know about the connection.
    struct Path {
        let roundTrip: Nanoseconds
        let packetBytes: Int
        /// Whether the window still doubles every round trip.
        let isStarting: Bool
        /// Whether packets wait in a queue, which explains loss better than a policer does.
        let hasQueue: Bool
        /// The bytes per second that the congestion window would send without a limit.
        var windowRate: Double = 0
    }

    /// A period at a rate below the delivered one, in which a policer drops nothing.
    private struct Trial {
        let lossBefore: Double
        /// Whether the loss was so slight, and under a limit, that it may have been the link's own.
        var isMarginal: Bool = false
        /// The bytes in which random loss would be sure to recur.
        let length: Int
        var lostBytes: Int = 0
    }

    private enum Phase {
        case unlimited
        /// Nearly everything was lost, and the packets that are still in flight will show the rate.
        case flood
        case trial(Trial)
        /// The limit grows by the share `step` per interval, and is lifted above `ceiling`.
        case rising(step: Double, ceiling: Double)
    }

    /// The least loss above the link's own that sets a limit.
    private static let entryMargin: Double = 0.06
    /// The least loss above the link's own that lowers a rising limit.
    private static let risingMargin: Double = 0.02
    /// The standard deviations by which loss must exceed the link's own.
    private static let significance: Double = 3
    /// The same while the limit rises on a link with little loss of its own.
    private static let risingSignificance: Double = 2.2
    /// A trial lasts so long that random loss would recur this many times.
    private static let trialRuns: Double = 16
    /// Less loss than this is no reason to disturb the start.
    private static let startLoss: Double = 0.35
    /// More loss than links usually have of their own.
    private static let highLoss: Double = 0.25
    /// So much loss that waiting for more evidence costs more than a trial.
    private static let heavyLoss: Double = 0.5
    /// The least share of its packets that a flood loses.
    private static let floodLoss: Double = 0.8
    /// Loss that only a policer explains, if a lower rate ends it.
    private static let certainLoss: Double = 0.9
    /// The least number of packets that a flood loses.
    private static let floodPackets: Double = 48
    /// The share of a flood's rate that is kept at least, in case an outage caused the loss.
    private static let floodShare: Double = 0.02
    /// The most that counts as that rate in a start, which a full bucket lets grow without bound.
    private static let startRate: Double = 25_000_000
    /// The share of the delivered rate at which a trial runs.
    private static let trialShare: Double = 0.96
    /// The share of the link's own loss that a trial makes up for; below 1, so that an overestimate decays.
    private static let lossCompensation: Double = 0.8
    private static let firstStep: Double = 0.005
    /// The first step while the policer is in doubt.
    private static let doubtfulStep: Double = 0.125
    /// The most by which the rates of two trials differ on one policer.
    private static let agreement: Double = 0.125
    /// The seconds, besides two round trips, after which a trial ends however few packets it had.
    private static let longestTrial: Double = 0.4
    /// The seconds, besides one round trip, after which a doubtful limit rises however few packets it had.
    private static let longestStep: Double = 0.04
    /// The same for a certain limit; it matters only below 1.5 Mbit/s.
    private static let longestCertainStep: Double = 0.5
    private static let stepGrowth: Double = 1.4
    private static let largestStep: Double = 0.5
    /// The least number of packets in a trial, and between two steps.
    private static let intervalPackets: Double = 64
    /// No policer is assumed to pass fewer bytes per second.
    private static let lowestRate: Double = 16_000
    /// A shorter time mostly shows the pacer's timer.
    private static let shortestInterval: Nanoseconds = 20 * .millisecond
    /// How long a limit and the link's own loss are believed without a new trial.
    private static let memory: Nanoseconds = 30 * .second

    /// The bytes per second that may leave.
    private(set) var limit: Double = .infinity
    /// Whether ``review(acknowledged:path:now:)`` has anything to do.
    private(set) var needsReview: Bool = false
    private var phase: Phase = .unlimited
    private var sentBytes: Int = 0
    /// Where and when the limit last changed.
    private var interval: (start: Int, time: Instant) = (0, .zero)
    /// The loss of packets before this position has been dealt with.
    private var horizon: Int = 0
    private var episode: LossEpisode?
    /// Whether the latest lost packet left while the sender had nothing more to send.
    private var wasApplicationLimited: Bool = false
    /// The bytes of recent trials, whose loss is the link's own.
    private var trials: (sent: Double, lost: Double) = (0, 0)
    /// The rate of the last trial that ended the loss.
    private var lastRate: Double = 0
    /// Whether the last two such trials agreed.
    private var isCertain: Bool = false
    private var expiry: Instant = .never

    private var linkLoss: Double { trials.lost / max(trials.sent, 1) }

    // MARK: Packets

    /// Counts a packet, and returns its position among all bytes sent.
    @inline(__always)
    mutating func didSend(_ byteCount: Int) -> Int {
        defer { sentBytes &+= byteCount }
        return sentBytes
    }

    /// Takes a lost packet; losses are expected in the order of sending.
    mutating func didLose(
        _ byteCount: Int,
        at position: Int,
        sentAt: Instant,
        isApplicationLimited: Bool
    ) {
        guard position >= horizon else { return }
        if case .trial(var trial) = phase {
            trial.lostBytes += byteCount
            return phase = .trial(trial)
        }
        // The rate of a trickle is no limit for the transfer that follows it.
        let endsTrickle: Bool =
            wasApplicationLimited && !isApplicationLimited && episode?.loss ?? 0 <= Self.heavyLoss
        let hasPaused: Bool =
            episode?.hasPaused(before: position, sentAt: sentAt, tolerance: 2 * byteCount) == true
        if endsTrickle || hasPaused { episode = nil }
        wasApplicationLimited = isApplicationLimited
        needsReview = true
        episode?.add(byteCount, at: position, sentAt: sentAt)
        let margin: Double =
            limit.isFinite ? max(Self.risingMargin, linkLoss) : max(Self.entryMargin, linkLoss / 2)
        guard episode?.loss ?? 0 < linkLoss + margin else { return }
        episode = LossEpisode(byteCount, at: position, sentAt: sentAt)
    }

    /// Takes a packet that arrived after it was declared lost.
    mutating func didArriveLate(_ byteCount: Int, at position: Int) {
        episode?.remove(byteCount, at: position)
        guard position >= horizon, case .trial(var trial) = phase else { return }
        trial.lostBytes = max(trial.lostBytes - byteCount, 0)
        phase = .trial(trial)
    }

    /// Disregards the packets sent so far, whose loss says nothing more about a policer.
    mutating func interrupt(now: Instant) {
        (episode, horizon, interval) = (nil, sentBytes, (sentBytes, now))
        guard case .trial(var trial) = phase else { return }
        trial.lostBytes = 0
        phase = .trial(trial)
    }

    // MARK: Decisions

    /// Adjusts ``limit`` after an acknowledgment of the packet at `position`.
    mutating func review(acknowledged position: Int, path: Path, now: Instant) {
        if now >= expiry {
            (trials, expiry) = ((0, 0), .never)
            lift()
        }
        let packets: Double = Double(position - interval.start) / Double(path.packetBytes)
        let isDue: Bool = now.since(interval.time) >= max(path.roundTrip, Self.shortestInterval)
        let overtime: Double = now.seconds(since: interval.time) - path.roundTrip.inSeconds
        switch phase {
        case .unlimited: examine(path: path, now: now)
        case .flood: if position >= interval.start { endFlood(path: path, now: now) }
        case .trial(let trial):
            let sent: Int = position - horizon
            let hasFailed: Bool =
                Double(trial.lostBytes) > trial.lossBefore / 2 * Double(trial.length)
            let isComplete: Bool =
                packets >= Self.intervalPackets && (sent >= trial.length || hasFailed)
            let isLate: Bool = overtime > Self.longestTrial + path.roundTrip.inSeconds && sent > 0
            if isDue, isComplete || isLate && !isCertain { end(trial, sentBytes: sent, now: now) }
        case .rising(let step, let ceiling):
            let isComplete: Bool =
                packets >= Self.intervalPackets / (step < Self.largestStep ? 1 : 4)
            let longest: Double = isCertain ? Self.longestCertainStep : Self.longestStep
            if isDue, isComplete || overtime > longest {
                let next: Double = min(step * Self.stepGrowth, Self.largestStep)
                (phase, interval) = (.rising(step: next, ceiling: ceiling), (sentBytes, now))
                limit *= 1 + step
                // The window may still be as large as before the limit, and would leave in one burst.
                if limit > max(ceiling, path.windowRate) { lift() }
            }
            examine(path: path, now: now)
        }
        needsReview = limit.isFinite
        assert(limit >= Self.lowestRate)
    }

    /// Cuts the rate if a policer may explain the current episode.
    private mutating func examine(path: Path, now: Instant) {
        guard let episode, !episode.resemblesOutages(packetBytes: path.packetBytes) else { return }
        let isHeavy: Bool = episode.loss > Self.heavyLoss
        let isMassive: Bool =
            Double(episode.lostBytes) >= Self.floodPackets * Double(path.packetBytes)
        // A sender that pauses delivers less than the path allows.
        if wasApplicationLimited, !(isHeavy && isMassive) { return }
        // The start ends with an overflow if the buffer is small, but that passes more than a flood.
        if path.hasQueue, path.isStarting, (Self.highLoss...Self.floodLoss).contains(episode.loss) {
            return interrupt(now: now)
        }
        let evidence: Double = (episode.loss - linkLoss) / episode.deviation
        // A policer is expected to drop packets once the limit has risen.
        let needed: Double =
            limit.isFinite && linkLoss < Self.risingMargin / 2
            ? Self.risingSignificance : Self.significance
        if evidence > needed, episode.deliveredRate > 0,
            episode.duration >= wait(for: episode, on: path)
        {
            // A policer would not have let the delivered rate grow.
            if limit.isInfinite, !isHeavy, episode.isAccelerating { return self.episode = nil }
            let spread: Double = episode.deviation / episode.loss
            let share: Double = Self.trialRuns * spread * spread
            let length: Int = Int(share * Double(episode.deliveredBytes))
            let rate: Double = min(trialRate(after: episode), limit)
            let isMarginal: Bool = limit.isFinite && episode.loss < Self.highLoss / 2
            let trial: Trial = Trial(
                lossBefore: episode.loss,
                isMarginal: isMarginal,
                length: length
            )
            beginTrial(trial, at: rate, now: now)
        } else if isMassive, episode.loss > Self.floodLoss,
            path.isStarting || evidence > Self.significance / 2
        {
            // After a large bucket, too few packets pass to wait for significance.
            let offered: Double = min(episode.sendingRate(overAtLeast: .millisecond), limit)
            (phase, interval) = (.flood, (sentBytes, now))
            let proven: Double = path.isStarting ? min(offered, Self.startRate) : offered
            cut(to: max(episode.deliveredRate, Self.floodShare * proven), now: now)
        }
    }

    /// Returns how long an episode must last; longer if its loss is cheap or has another explanation.
    private func wait(for episode: LossEpisode, on path: Path) -> Nanoseconds {
        if episode.loss > Self.heavyLoss || limit.isFinite && !path.hasQueue {
            return Self.shortestInterval
        }
        if limit.isFinite, episode.loss > Self.highLoss / 2 { return Self.shortestInterval }
        // Jitter resembles a queue, but does not explain loss at the rate of an earlier trial.
        if abs(trialRate(after: episode) - lastRate) < Self.agreement / 2 * lastRate {
            return Self.shortestInterval
        }
        let isDoubtful: Bool = path.hasQueue || path.isStarting && episode.loss < Self.startLoss
        return isDoubtful
            ? max(8 * path.roundTrip, .second) : max(2 * path.roundTrip, Self.shortestInterval)
    }

    /// Returns the sending rate that delivers slightly less than an episode did.
    private func trialRate(after episode: LossEpisode) -> Double {
        let passing: Double = 1 - Self.lossCompensation * min(linkLoss, Self.highLoss)
        return Self.trialShare * episode.deliveredRate / passing
    }

    private mutating func endFlood(path: Path, now: Instant) {
        if let episode, episode.runs >= 3, episode.duration >= Self.shortestInterval / 4,
            episode.deliveredRate > 0, episode.loss > Self.heavyLoss
        {
            let trial: Trial = Trial(lossBefore: episode.loss, length: 0)
            return beginTrial(trial, at: trialRate(after: episode), now: now)
        }
        isCertain = false
        phase = .rising(step: Self.largestStep, ceiling: limit / Self.floodShare)
        interrupt(now: now)
    }

    private mutating func beginTrial(_ trial: Trial, at rate: Double, now: Instant) {
        phase = .trial(trial)
        cut(to: rate, now: now)
        interrupt(now: now)
    }

    private mutating func end(_ trial: Trial, sentBytes sent: Int, now: Instant) {
        let loss: Double = Double(trial.lostBytes) / Double(sent)
        if loss > Self.highLoss, trial.lossBefore > Self.heavyLoss, loss < 0.95 * trial.lossBefore {
            // The cut helped, but was too small.
            let rate: Double = Self.trialShare * (1 - loss) * limit
            return beginTrial(Trial(lossBefore: loss, length: 0), at: rate, now: now)
        }
        // More loss than before the cut has a new cause, which may be a slower policer.
        let ownLoss: Double = min(loss, trial.lossBefore, Drift.randomLossMaximum)
        // Earlier trials that lost far more did not get below the policer's rate.
        let weight: Double = linkLoss > Self.highLoss / 2 + 2 * ownLoss ? 0 : 0.5
        trials = (
            weight * trials.sent + Double(sent), weight * trials.lost + ownLoss * Double(sent)
        )
        let isConfirmed: Bool = linkLoss < trial.lossBefore / 2
        guard isConfirmed || trial.isMarginal else { return lift() }
        // The link's own loss may have ended by chance, but hardly twice at the same rate,
        // and it is never nearly total.
        let earlier: Double = isConfirmed ? exchange(&lastRate, with: limit) : 0
        if isConfirmed, limit > Self.lowestRate {
            isCertain =
                abs(limit - earlier) < Self.agreement * limit || trial.lossBefore > Self.certainLoss
        }
        let step: Double =
            !isCertain ? Self.doubtfulStep : isConfirmed ? Self.firstStep : Self.largestStep / 8
        (phase, interval) = (.rising(step: step, ceiling: 4 * limit), (sentBytes, now))
    }

    private mutating func cut(to rate: Double, now: Instant) {
        (limit, expiry) = (max(rate, Self.lowestRate), now.adding(Self.memory))
        // Outages cut to the floor too, where all trials agree and a cautious rise takes a minute.
        if rate <= Self.lowestRate { isCertain = false }
    }

    private mutating func lift() {
        (phase, limit, episode) = (.unlimited, .infinity, nil)
        (lastRate, isCertain) = (0, false)
    }
}
