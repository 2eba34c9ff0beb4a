package import MeshTimeline
package import MeshWire

/// What the room's log says of a session's playback, as one participant sees it.
package struct PlaybackView: Hashable, Sendable {
    /// Items, who is where, what comes next, who may what.
    package var state: PlaybackState
    /// The newest entry of the log that is in it; operations are based on it.
    package var position: Position
    /// The participant whose playback this is.
    package var participant: ParticipantID
    /// All participants that are present, this one among them.
    package var present: [ParticipantID]
    /// Whether this participant answers for the session, and may do what is left to its lead.
    package var isLead: Bool

    package init(
        state: PlaybackState = PlaybackState(),
        position: Position = .zero,
        participant: ParticipantID,
        present: [ParticipantID] = [],
        isLead: Bool = false
    ) {
        self.state = state
        self.position = position
        self.participant = participant
        self.present = present
        self.isLead = isLead
    }

    /// The record of what this participant has on.
    package var timeline: Timeline? { state.timeline(for: participant) }
}
