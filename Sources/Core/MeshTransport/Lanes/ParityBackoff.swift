import MeshWire

/// Pauses parity on a path that has no room for it.
///
/// Parity doubles a stream's rate. A narrow link answers with a queue, and a policer with more loss
/// than the path has without parity. That baseline is measured during the pauses.
struct ParityBackoff: Sendable {
    /// The first pause; each further one is eight times as long, up to ``longestPause``.
    private static let shortestPause: Nanoseconds = 1000 * .millisecond
    private static let longestPause: Nanoseconds = 256_000 * .millisecond
    /// After this long without a pause, the next one is the shortest again.
    private static let recoveryTime: Nanoseconds = 20_000 * .millisecond
    /// The loss rate by which the path may exceed twice its baseline.
    private static let lossMargin: Double = 0.1

    private var pause: Nanoseconds = 0
    private var pauseEnd: Instant = .zero
    /// From then on, acknowledgments concern packets that left during the pause.
    private var measureFrom: Instant = .zero
    private var isMeasuring: Bool = false
    private var baseline: (lost: Int, all: Int) = (0, 0)

    /// Records packets that were acknowledged or declared lost.
    @inline(__always)
    mutating func record(arrived: Int, lost: Int) {
        guard isMeasuring else { return }
        baseline = (baseline.lost + lost, baseline.all + arrived + lost)
        if baseline.all > 1024 { baseline = (baseline.lost / 2, baseline.all / 2) }
    }

    /// Returns whether a message may have parity, and starts a pause if the path is overloaded.
    mutating func admit(loss: Double, hasQueue: Bool, roundTrip: Nanoseconds, now: Instant) -> Bool
    {
        isMeasuring = measureFrom <= now && now < pauseEnd
        guard now >= pauseEnd else { return false }
        let usualLoss: Double = Double(baseline.lost) / Double(max(baseline.all, 1))
        guard hasQueue || loss > 2 * usualLoss + Self.lossMargin else { return true }
        if now.since(pauseEnd) >= Self.recoveryTime { pause = 0 }
        pause = min(max(8 * pause, Self.shortestPause), Self.longestPause)
        measureFrom = now.adding(2 * roundTrip)
        pauseEnd = measureFrom.adding(pause)
        return false
    }
}
