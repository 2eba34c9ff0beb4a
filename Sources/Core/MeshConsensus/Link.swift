import MeshWire

/// What one process knows of the way to another.
struct Link: Sendable {
    var process: ProcessID
    /// Whether an authenticated connection is up.
    var isReachable = false
    /// When anything came from it.
    var lastHeard: Instant
    var detector: FailureDetector
    /// When anything last came from it without help.
    var directAt: Instant
    /// The helper that carries what is sent to it, while it is not heard or hears nothing.
    var relay: ProcessID?
    /// Whether it is not heard directly, and a helper carries.
    var isDeaf = false
    /// When a relayed message of it came, and when the last that said that it does not hear me.
    var relayedAt: Instant
    var deafAt: Instant
    /// When either end first reported the current failure of the direct path.
    var brokenAt: Instant
    /// When a relayed message was last sent to it.
    var relaySentAt: Instant
    var timer: RoundTripTimer = RoundTripTimer()
    /// How long the process says that its disk takes.
    var diskDelay: Duration = .zero
    var isShaky = false
    var nextBeacon: Instant
    var upSince: Instant
    /// From where it was sent entries last, how often again, and when.
    var servedFrom: UInt64 = 0
    var servedTimes = 0
    var servedAt: Instant
    /// When a beacon was last sent as an answer.
    var answeredAt: Instant

    init(process: ProcessID, now: Instant) {
        self.process = process
        lastHeard = now
        detector = FailureDetector(now: now)
        directAt = now
        relayedAt = now - .seconds(10)
        deafAt = now - .seconds(10)
        brokenAt = now
        relaySentAt = now - .seconds(10)
        nextBeacon = now
        upSince = now
        answeredAt = now - .seconds(10)
        servedAt = now - .seconds(10)
    }

    /// The slack of the timer and the disk, or zero once the process is silent for longer than the delay explains.
    func slack(now: Instant) -> Duration {
        let slack: Duration = timer.slack + diskDelay
        return slack > .zero && now - lastHeard < .seconds(1) + slack * 2 ? slack : .zero
    }

    /// Call before recording a report that the direct path has failed.
    mutating func noteBroken(now: Instant) {
        if !isDeaf, now - deafAt >= Relaying.hold { brokenAt = now }
    }

    /// Whether the direct path has failed for too long to blame a queue.
    ///
    /// Until then large messages are not relayed, because they would be sent twice.
    func staysBroken(now: Instant) -> Bool {
        !isReachable || (isDeaf ? now : deafAt) - brokenAt >= Relaying.hold
    }

    /// Something came from it without help, so it is heard again.
    mutating func heardDirectly(now: Instant) {
        directAt = now
        guard isDeaf else { return }
        isDeaf = false
        if now - deafAt >= Relaying.hold { relay = nil }
    }
}
