import MeshWire

/// Tracks whether the direct path to a peer works in each direction, and which member relays if not.
struct RelayPath: Sendable {
    /// Whether the peer is heard only through a helper.
    private(set) var isUnheard: Bool = false
    /// When a packet of the peer last arrived directly.
    private(set) var heardAt: Instant
    /// When a message to the peer was last relayed.
    private(set) var sentAt: Instant
    private var helper: ProcessID?
    private var relayedAt: Instant
    /// When the peer last reported that it does not hear this process.
    private var reportedAt: Instant
    /// When either end first noticed the current failure.
    private var brokenAt: Instant

    init(now: Instant) {
        let never: Instant = now - Timeout.longAgo
        (heardAt, brokenAt, sentAt, relayedAt, reportedAt) = (now, now, never, never, never)
    }

    /// Returns the helper, while the direct path is broken in either direction.
    func helper(now: Instant) -> ProcessID? { helper != nil && isBroken(now: now) ? helper : nil }

    var hasHelper: Bool { helper != nil }

    /// Returns whether the direct path has failed for too long to blame a queue.
    func staysBroken(_ now: Instant) -> Bool {
        (isUnheard ? now : reportedAt) - brokenAt >= Timeout.relayHold
    }

    mutating func didRelay(now: Instant) { sentAt = now }

    mutating func resume(now: Instant) { heardAt = now }

    mutating func didHearDirectly(now: Instant) {
        heardAt = now
        guard isUnheard else { return }
        isUnheard = false
        if !isBroken(now: now) { helper = nil }
    }

    /// Records a direct answer to a direct probe, which proves both directions.
    mutating func didCompleteRoundTrip(now: Instant) {
        if helper.take() != nil { reportedAt = now - Timeout.longAgo }
    }

    /// Starts to relay through a member that hears the peer.
    mutating func fail(over other: ProcessID, now: Instant) {
        if !isBroken(now: now) { brokenAt = now }
        (isUnheard, helper, relayedAt) = (true, other, now)
    }

    /// Changes the helper if nothing was relayed for longer than `limit`.
    mutating func replaceSilentHelper(by other: ProcessID, limit: Duration, now: Instant) {
        if now - relayedAt > limit { helper = other }
    }

    mutating func stopRelaying() { (isUnheard, helper) = (false, nil) }

    /// Records a message that `other` relayed, and whether its origin does not hear this process.
    mutating func didReceive(
        through other: ProcessID,
        isReport: Bool,
        limit: Duration,
        now: Instant
    ) {
        let wasSilent: Bool = now - exchange(&relayedAt, with: now) > limit
        guard isReport else { return }
        if !isBroken(now: now) { brokenAt = now }
        reportedAt = now
        // Two ends that both need a helper agree on the lower tag. With one each, the end whose
        // helper died would not notice, because it still hears the other.
        if isUnheard, !wasSilent, let helper, helper.tag <= other.tag { return }
        helper = other
    }

    private func isBroken(now: Instant) -> Bool {
        isUnheard || now - reportedAt < Timeout.relayHold
    }
}
