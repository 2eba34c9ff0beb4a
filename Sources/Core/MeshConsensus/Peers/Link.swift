import MeshWire

/// What one process knows about another and the path to it.
struct Link: Sendable {
    private(set) var process: ProcessID
    /// Whether an authenticated connection is up.
    private(set) var isReachable: Bool = false
    /// When any packet of the process arrived, directly or relayed.
    private(set) var lastPacket: Instant
    /// The same, or the end of this process's last pause if that is later.
    private(set) var lastHeard: Instant
    var detector: FailureDetector
    var timer: RoundTripTimer = RoundTripTimer()
    var path: RelayPath
    var beacon: BeaconTimer
    /// How long the process last said that its disk takes, and until when that is believed.
    private var diskReport: (nanoseconds: Int64, expiry: Instant) = (0, .zero)
    /// Until when the report counts in full if it describes a stall.
    private var stallExpiry: Instant = .zero
    /// Whether the process last said that its disk may have lost something.
    var isStale: Bool = false
    /// Whether the process last said that it lacks a final command that its predecessor had.
    var lacksFormerWrite: Bool = false
    var isShaky: Bool = false
    /// Whether the process's host has reported a closed port since the last packet.
    var isPortClosed: Bool = false
    /// The first entry that was last served to the process, how often in a row, and when.
    private var served: (index: UInt64, repeats: Int, time: Instant)

    init(process: ProcessID, now: Instant) {
        self.process = process
        lastPacket = now
        lastHeard = now
        served = (0, 0, now - Timeout.longAgo)
        detector = FailureDetector(now: now)
        (path, beacon) = (RelayPath(now: now), BeaconTimer(now: now))
    }

    /// The slack of the path and the disk, or zero once the process is silent for longer than they explain.
    func slack(now: Instant) -> Duration {
        .nanoseconds(slackNanoseconds(now: now))
    }

    /// The same as a number, which is much cheaper to compare across all links.
    func slackNanoseconds(now: Instant) -> Int64 {
        let slack: Int64 = timer.slackNanoseconds + diskNanoseconds(now: now)
        let silence: Int64 = now.nanoseconds &- lastHeard.nanoseconds
        return silence < Timeout.slackLifetime.nanoseconds(slack: slack) ? slack : 0
    }

    /// The slack for messages that wait for no disk.
    func networkSlack(now: Instant) -> Duration {
        .nanoseconds(max(0, slackNanoseconds(now: now) - diskNanoseconds(now: now)))
    }

    private func diskNanoseconds(now: Instant) -> Int64 {
        guard now < diskReport.expiry else { return 0 }
        return now < stallExpiry
            ? diskReport.nanoseconds
            : min(diskReport.nanoseconds, Timeout.stalledWrite.wholeNanoseconds)
    }

    /// Records the delay in a message's header.
    ///
    /// It expires, because a process can stay connected without sending another consensus message.
    mutating func recordDiskDelay(_ delay: Duration, now: Instant) {
        let nanoseconds: Int64 = delay.wholeNanoseconds
        let lifetime: Int64 = Timeout.diskReportLifetime.nanoseconds(slack: nanoseconds)
        diskReport = (nanoseconds, Instant(nanoseconds: now.nanoseconds + lifetime))
        stallExpiry = now + Timeout.stallReportLifetime
    }

    mutating func forgetDiskDelay() { diskReport.nanoseconds = 0 }

    mutating func connect(_ process: ProcessID, now: Instant) {
        if !isReachable { beacon.didConnect(now: now) }
        (self.process, isReachable) = (process, true)
    }

    mutating func disconnect() {
        isReachable = false
        forgetDiskDelay()
        // Without a helper either, no answer is on its way, however slow the link was.
        if !path.hasHelper { timer = RoundTripTimer() }
    }

    /// Records a packet, and returns whether it disproves a recent eviction.
    mutating func recordPacket(isDirect: Bool, now: Instant) -> Bool {
        lastPacket = now
        lastHeard = now
        isPortClosed = false
        if isDirect { path.didHearDirectly(now: now) }
        return detector.recordPacket(now: now)
    }

    /// Discounts the silence so far and the last disk report, because this process was paused.
    mutating func resume(now: Instant) {
        lastHeard = now
        forgetDiskDelay()
        path.resume(now: now)
        detector.resume(now: now)
    }

    /// Returns whether to send the entries from `index` now.
    ///
    /// The last answer may still be on its way, so each repetition within a view waits twice as long.
    mutating func mayServe(from index: UInt64, viewSince: Instant, now: Instant) -> Bool {
        let isRepeated: Bool = served.index == index && served.time >= viewSince
        let pause: Duration = Timeout.repeatedFetch * (1 << min(served.repeats, 6)) + timer.slack
        guard !isRepeated || now - served.time >= pause else { return false }
        served = (index, isRepeated ? served.repeats + 1 : 0, now)
        return true
    }
}
