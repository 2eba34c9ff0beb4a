import MeshWire

/// Detects a path that drops datagrams of up to 1,200 bytes but carries smaller ones.
///
/// A run of lost packets may also be an outage, so a probe of 1,200 bytes follows at once. The path counts
/// as narrow until a probe arrives.
struct NarrowPathDetector: Sendable {
    /// The UDP payload that every IPv4 host must accept (RFC 791).
    static let datagramBytes: Int = 548
    /// The lost probes after which the path is reported; they follow each other without a pause.
    private static let confirmingProbes: Int = 6
    /// How long the last large packet shows that the path carries them.
    private static let proofLifetime: Nanoseconds = 2 * .second

    /// Whether packets above ``datagramBytes`` have to be split.
    private(set) var isNarrow: Bool = false
    /// The large packets that were lost since one as large as the smallest of them arrived.
    private var run: (count: Int, smallest: Int) = (0, .max)
    private var lastArrival: (sentAt: Instant, byteCount: Int) = (.distantPast, 0)
    private var lostProbes: Int = 0
    /// It is `never` while a probe is in flight.
    private var nextProbe: Instant = .never

    /// Whether enough probes were lost to tell the user.
    var isConfirmed: Bool { lostProbes >= Self.confirmingProbes }

    /// Whether a probe is scheduled.
    var isAwaitingProbe: Bool { nextProbe != .never }

    /// Whether a large packet that needs no acknowledgment should ask for one, so that its loss shows.
    func wantsProof(now: Instant) -> Bool {
        !isNarrow && (run.count > 0 || lastArrival.sentAt.adding(Self.proofLifetime) < now)
    }

    /// Returns whether a probe of 1,200 bytes is due, and if so expects its outcome.
    mutating func takeProbe(now: Instant) -> Bool {
        guard nextProbe <= now else { return false }
        nextProbe = .never
        return true
    }

    /// Takes an acknowledged packet that was sent in one datagram.
    @inline(__always)
    mutating func didArrive(_ byteCount: Int, sentAt: Instant) {
        guard byteCount > Self.datagramBytes else { return }
        lastArrival = (sentAt, byteCount)
        guard run.count > 0, byteCount >= (isNarrow ? Limits.datagramFloorBytes : run.smallest)
        else { return }
        (isNarrow, run, lostProbes, nextProbe) = (false, (0, .max), 0, .never)
    }

    /// Takes a lost packet that was sent in one datagram.
    mutating func didLose(_ byteCount: Int, sentAt: Instant, now: Instant) {
        let wasOvertaken: Bool = sentAt <= lastArrival.sentAt && byteCount <= lastArrival.byteCount
        guard !isNarrow, !wasOvertaken, byteCount > Self.datagramBytes,
            byteCount <= Limits.datagramFloorBytes
        else { return }
        run = (run.count + 1, min(run.smallest, byteCount))
        if run.count >= 12 { (isNarrow, nextProbe) = (true, now) }
    }

    /// Schedules the next probe; the pause doubles from one second to half a minute.
    mutating func didLoseProbe(now: Instant) {
        guard isNarrow else { return }
        lostProbes = min(lostProbes + 1, Self.confirmingProbes + 5)
        nextProbe = isConfirmed ? now.adding(.second << (lostProbes - Self.confirmingProbes)) : now
    }
}
