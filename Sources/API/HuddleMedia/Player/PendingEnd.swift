import MeshPlayback
import MeshTimeline
import MeshWire

/// Delays a player's report that it has reached the end, while a viewer of unknown length plays on.
///
/// The session refuses such a report if another copy is known to be longer. A viewer of unknown length
/// publishes its length once it reaches its own end, so two of them do not wait for each other.
struct PendingEnd {
    /// The participants that keep nobody waiting; `nil` for all, where players may never report an end.
    private var ignored: Set<ParticipantID>?
    private var revision: Position?

    var isWaiting: Bool { revision != nil }

    /// Waits from now on for all viewers of unknown length, apart from these.
    mutating func wait(ignoring participants: Set<ParticipantID>) { ignored = participants }

    /// Records that the player has reached its end in a revision of the timeline.
    mutating func set(_ revision: Position) { self.revision = revision }

    /// Returns the revision once its end is to be reported.
    mutating func take(in view: PlaybackView?) -> Position? {
        guard let view, let timeline = view.state.timeline(for: view.participant),
            timeline.revision == revision, timeline.phase == .running,
            view.state.seats.contains(where: { $0.item == timeline.item && playsOn($0, in: view) })
        else { return revision.take() }
        return nil
    }

    private func playsOn(_ seat: PlaybackSeat, in view: PlaybackView) -> Bool {
        seat.card.duration == 0 && ignored?.contains(seat.participant) == false
            && seat.participant != view.participant && view.present.contains(seat.participant)
            && seat.suspensions.allSatisfy { $0.reason == .stallRecovery }
    }
}
