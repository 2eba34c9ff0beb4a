package import MeshTimeline
package import MeshWire

/// What the leader of the room does for a session's playback: it starts what all are ready for, and ends a wait
/// that lasted long enough (`50-journal-and-playback.md` B3, B4.8).
///
/// It only reads the state. What it wants is written once and, should nothing come of it, again a while later.
package struct Conductor: Sendable {
    /// What was written of late, and until when it is not written again.
    private var written: [(intent: PlaybackOperation.Intent, until: SessionInstant)] = []

    private static let patience = Duration.milliseconds(500)

    package init() {}

    /// What is to be written now; ask again at the deadline, and after each change.
    ///
    /// - Parameters:
    ///   - state: The session's playback, as the leader knows it.
    ///   - present: The participants that are present.
    ///   - now: The session's instant.
    ///   - lead: How far ahead a start must lie so that everybody hears of it in time.
    ///   - deadline: Moved forward to the next instant at which something may be due.
    /// - Returns: Operations in the order in which they are to be written.
    package mutating func poll(
        _ state: PlaybackState,
        present: [ParticipantID],
        now: SessionInstant,
        lead: Duration,
        deadline: inout SessionInstant?
    ) -> [PlaybackOperation] {
        written.removeAll { $0.until <= now }
        var operations: [PlaybackOperation] = []
        for timeline in state.timelines {
            let audience = state.seats.filter {
                $0.item == timeline.item && present.contains($0.participant)
            }
            guard let (intent, due) = duty(for: timeline, audience: audience, now: now) else {
                continue
            }
            var next = due
            if let last = written.first(where: { $0.intent == intent }) {
                next = last.until
            } else if due <= now {
                next = now + Self.patience
                written.append((intent, next))
                let at = if case .go = intent { now + lead } else { now }
                operations.append(PlaybackOperation(at: at, basedOn: timeline.revision, intent))
            }
            deadline = min(deadline ?? next, next)
        }
        return operations
    }

    /// What is to be written of an item, and when.
    private func duty(
        for timeline: Timeline,
        audience: [PlaybackSeat],
        now: SessionInstant
    ) -> (PlaybackOperation.Intent, due: SessionInstant)? {
        switch timeline.phase {
        case .preparing(let due):
            // With nobody there it waits for whoever comes.
            guard !audience.isEmpty else { return nil }
            let isReady = audience.allSatisfy {
                $0.ready >= timeline.revision || !$0.suspensions.isEmpty
            }
            return (.go(revision: timeline.revision), isReady ? now : due)
        case .held(let holder, _, let due):
            let isThere = audience.contains { $0.participant == holder }
            return (.release(revision: timeline.revision), isThere ? due : now)
        case .paused, .running, .ended: return nil
        }
    }
}
