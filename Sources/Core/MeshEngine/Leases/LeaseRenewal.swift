import MeshConsensus
import MeshWire

/// Renews the lease of this process's locks by linearizable reads, which write nothing to disk.
///
/// A read that a primary view confirms shows that every later primary view was formed after the read began. The leader
/// of such a view counts an absence from then at the earliest, so the lease runs out before it expires a lock.
struct LeaseRenewal: Sendable {
    /// After so many renewals in a row that came too late, the links count as too slow.
    private static let lateLimit: Int = 8

    /// The committed primary view that this process is in.
    private var view: Epoch?
    private var reads: [(ticket: Ticket, start: Instant)] = []
    private var nextRead: Instant = .distantPast
    private var lateCount: Int = 0
    /// The end of the lease that this view has confirmed.
    private(set) var end: Instant = .distantPast

    var isPrimary: Bool { view != nil }
    var isTooSlow: Bool { lateCount >= Self.lateLimit }
    /// When the next read is due, if one is wanted.
    var deadline: Instant? { isPrimary ? nextRead : nil }

    /// Starts over in another view, because a read counts only in the one in which it began.
    mutating func enter(primaryView next: Epoch?) {
        guard next != view else { return }
        self = LeaseRenewal()
        view = next
    }

    mutating func hurry() { nextRead = .distantPast }

    mutating func forgetLateness() { lateCount = 0 }

    mutating func didStart(_ ticket: Ticket, now: Instant) {
        reads = reads.suffix(4 * Self.lateLimit) + [(ticket, now)]
        nextRead = now + LeaseTimes.renewal
    }

    /// Takes the confirmation of any read.
    mutating func confirm(_ ticket: Ticket, now: Instant) {
        guard let index = reads.firstIndex(where: { $0.ticket == ticket }) else { return }
        end = max(end, reads.remove(at: index).start + LeaseTimes.lease)
        lateCount = allowsGrant(now: now) ? 0 : lateCount + 1
    }

    /// Returns whether the lease lasts until the next renewal can have extended it.
    func allowsGrant(now: Instant) -> Bool { end >= now + LeaseTimes.renewal }
}
