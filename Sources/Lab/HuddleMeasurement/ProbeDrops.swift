/// Counts the unanswered probes of one measurement that never reached the link.
///
/// Either node may drop: this one a request, or the peer a reply. The transport counts per connection,
/// so if other fast traffic shares it, the probes get their share of the drops.
struct ProbeDrops {
    private struct Sender {
        private var last: FastTotals?
        private var offered: Double = 0
        private var dropped: Double = 0

        mutating func update(_ totals: FastTotals) {
            let increase: FastTotals = totals.increase(since: last ?? totals)
            last = totals
            offered += Double(increase.offered)
            dropped += Double(increase.dropped)
        }

        func drops(among messages: Double) -> Double {
            offered > messages ? dropped * messages / offered : dropped
        }
    }

    /// The timed-out probes that a drop accounts for.
    private(set) var count: Int = 0
    /// The timed-out probes that were matched with a drop, including those of an outage.
    private var matched: Int = 0
    private var local: Sender = Sender()
    private var remote: Sender = Sender()

    /// Takes this node's totals; the first reading is the baseline.
    mutating func updateLocal(_ totals: FastTotals) { local.update(totals) }

    /// Takes the peer's totals; the first reading is the baseline.
    mutating func updateRemote(_ totals: FastTotals) { remote.update(totals) }

    /// Counts a probe that has timed out, if a drop is not yet accounted for.
    ///
    /// A sender also drops once an outage has filled its window; such a probe is lost.
    mutating func noteTimeout(probesSent: Int, wasLinkAlive: Bool) {
        let requests: Double = local.drops(among: Double(probesSent))
        let replies: Double = remote.drops(among: Double(probesSent) - requests)
        guard Double(matched) < (requests + replies).rounded() else { return }
        matched += 1
        if wasLinkAlive { count += 1 }
    }
}
