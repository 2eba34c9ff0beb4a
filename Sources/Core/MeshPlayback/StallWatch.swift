package import MeshWire

/// Decides when a stall is worth telling the others: not each hiccup, and not twice in a moment
/// (`50-journal-and-playback.md` B4.10).
package struct StallWatch: Sendable {
    /// What the player's stall has become.
    package enum Change: Hashable, Sendable { case begin, end }

    /// How long a player has nothing to play before it counts.
    package static let patience = Duration.milliseconds(250)
    /// The least time between two stalls that are told.
    package static let pause = Duration.seconds(2)

    /// Since when the player has nothing to play.
    private var since: Instant?
    private var isTold = false
    private var lastTold: Instant?

    package init() {}

    /// When ``timerFired(now:)`` has something to say.
    package var deadline: Instant? {
        guard let since, !isTold else { return nil }
        let patient = since + Self.patience
        return lastTold.map { max($0 + Self.pause, patient) } ?? patient
    }

    /// The player has nothing to play, or has again.
    package mutating func stalled(_ isStalled: Bool, now: Instant) -> Change? {
        guard isStalled else {
            defer { (since, isTold) = (nil, false) }
            return isTold ? .end : nil
        }
        if since == nil { since = now }
        return timerFired(now: now)
    }

    /// The deadline may be there.
    package mutating func timerFired(now: Instant) -> Change? {
        guard let deadline, now >= deadline else { return nil }
        isTold = true
        lastTold = now
        return .begin
    }
}
