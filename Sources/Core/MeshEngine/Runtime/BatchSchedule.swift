import MeshConsensus
import MeshWire

/// Decides when the requests that have collected leave as one batch.
///
/// A request leaves at the end of its turn, unless an earlier batch has no answer yet. The callers of that batch
/// usually ask again at once, so the next batch also waits a moment for them. Otherwise, the callers would stay
/// in separate groups for ever, and each group would pay for a round of consensus.
package struct BatchSchedule: Sendable {
    /// The longest wait; about two commits on a fast disk, and little beside any other commit.
    private static let delay: Duration = .milliseconds(2)
    /// The time that callers take to ask again after their answer.
    package static let linger: Duration = .microseconds(300)

    /// When the collected requests leave, unless others arrive.
    private(set) var deadline: Instant?
    private var lastTicket: Ticket?
    private var collectingSince: Instant?
    private var lingerEnd: Instant = .distantPast
    /// The most requests that were open together since the last batch left.
    private var expectedCount: Int = 0

    mutating func didSubmit(_ ticket: Ticket) { lastTicket = ticket }

    /// Returns whether `count` collected requests must leave now; call it in every turn.
    mutating func isDue(_ count: Int, beside operations: Operations, now: Instant) -> Bool {
        let unanswered: Int = lastTicket.map(operations.requestCount) ?? 0
        expectedCount = max(expectedCount, count + unanswered)
        if unanswered > 0 { lingerEnd = now + Self.linger }
        let start: Instant = collectingSince.take() ?? now
        deadline = nil
        guard count > 0 else { return false }
        var due: Instant = start + Self.delay
        if unanswered == 0 { due = count == expectedCount ? now : min(due, lingerEnd) }
        guard due > now else {
            expectedCount = 0
            return true
        }
        collectingSince = start
        deadline = due
        return false
    }
}
