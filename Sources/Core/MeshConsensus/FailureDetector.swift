import MeshWire

/// Tracks the silence of one process, schedules probes to it, and learns from false suspicions.
struct FailureDetector: Sendable {
    /// Who receives the next probe.
    enum Probe { case direct, directAndHelpers }

    private static let largestFactor: Double = 12
    private static let burstCount: Int = 5

    /// When the process last acted as a member of this view.
    private(set) var lastResponse: Instant
    /// The number of probes sent during the current silence.
    private(set) var probeCount: Int = 0
    /// When the process's host reported its port closed, unless it has been heard since.
    private(set) var refusedAt: Instant?
    private var refusals: TokenBucket = TokenBucket(RateLimit(perSecond: 4))
    private var nextProbe: Instant
    private var lastVouched: Instant
    private var queuedUntil: Instant = .distantPast
    private var factor: Double = 1
    private var raisedAt: Instant
    private var evictedAt: Instant?

    init(now: Instant) {
        (lastResponse, nextProbe, lastVouched, raisedAt) = (now, now, now, now)
    }

    mutating func recordResponse(now: Instant) { lastResponse = now }

    /// Records that a helper has reached the process.
    mutating func recordVouch(now: Instant) { (lastVouched, refusedAt) = (now, nil) }

    /// Records a hint that the process has ended, which starts a new burst of probes.
    ///
    /// Hints are rate-limited, because each probe can draw another forged one.
    mutating func recordRefusal(now: Instant) {
        guard refusedAt == nil, refusals.take(now: now) else { return }
        (refusedAt, probeCount) = (now, 0)
    }

    func isVouchedFor(since instant: Instant) -> Bool { lastVouched > instant }

    mutating func recordBulk(now: Instant) { queuedUntil = now + Timeout.bulkLifetime }

    func isQueued(now: Instant) -> Bool { now < queuedUntil }

    /// The silence to tolerate in addition while data arrives, because a heartbeat may be queued behind it.
    ///
    /// A burst can fill a slow link's queue before any round trip shows it. A crash ends the data too.
    func queueAllowance(now: Instant) -> Duration {
        isQueued(now: now) ? Timeout.bulkAllowance : .zero
    }

    /// Starts watching the process in a new view.
    mutating func admit(now: Instant) {
        (lastResponse, probeCount, evictedAt, refusedAt) = (now, 0, nil, nil)
    }

    /// Discounts the silence so far, because this process was paused and could not listen.
    mutating func resume(now: Instant) {
        (lastResponse, lastVouched, nextProbe, probeCount, refusedAt) = (now, now, now, 0, nil)
    }

    /// Records that the process was dropped from the view, without having left.
    mutating func evict(now: Instant) { evictedAt = now }

    /// Records any packet from the process, and returns whether it disproves a recent eviction.
    mutating func recordPacket(now: Instant) -> Bool {
        refusedAt = nil
        guard let eviction = evictedAt.take(), now - eviction < Timeout.falseSuspicion else {
            return false
        }
        (factor, raisedAt) = (min(factor * 1.5, Self.largestFactor), now)
        return true
    }

    /// The multiplier of the detection time, which false suspicions raise and time lowers.
    func caution(now: Instant) -> Double {
        guard factor > 1 else { return 1 }
        let age: Double = (now - raisedAt).milliseconds / Timeout.cautionLifetime.milliseconds
        return 1 + (factor - 1) * max(1 - age, 0)
    }

    /// Whether a burst of probes has had the time to be answered.
    var hasFinishedBurst: Bool { probeCount > Self.burstCount }

    mutating func stopProbing() { probeCount = 0 }

    /// Returns the probe that is due, if any.
    mutating func takeProbe(slack: Duration, now: Instant) -> Probe? {
        guard probeCount == 0 || now >= nextProbe else { return nil }
        // Answers to faster probes would only lengthen the queue that delays the heartbeat.
        let delay: Duration = slack + queueAllowance(now: now)
        let burst: Timeout = refusedAt == nil ? .probeBurst : .closedPortProbe
        let interval: Timeout = probeCount < Self.burstCount ? burst : .probeRetry
        nextProbe = now + interval.duration(slack: delay)
        defer { probeCount += 1 }
        return probeCount == 0 || probeCount == Self.burstCount - 1 || probeCount % 8 == 7
            ? .directAndHelpers : .direct
    }
}
