import MeshTimeline
public import Foundation
import Huddle
import MeshPlayback
import MeshWire

/// Another participant's player, as it stood when it was asked for.
public final class AVCoordinatedPlaybackParticipant: NSObject, Sendable {
    /// The participant, by the identifier that it has in the group session.
    public let identifier: UUID
    /// Whether its player can start at once.
    public let isReadyToPlay: Bool
    /// Why its player goes its own way, if it does.
    public let suspensionReasons: [AVCoordinatedPlaybackSuspension.Reason]

    init(_ participant: ParticipantID, in view: PlaybackView?) {
        identifier = participant.uuid
        let seat = view?.state.seat(of: participant)
        let timeline = view?.state.timeline(for: participant)
        isReadyToPlay =
            if let seat, let timeline { seat.ready >= timeline.revision } else { false }
        suspensionReasons = (seat?.suspensions ?? []).map { .init(rawValue: $0.reason.name) }
    }

    /// Whether both are the same participant.
    public override func isEqual(_ object: Any?) -> Bool {
        (object as? AVCoordinatedPlaybackParticipant)?.identifier == identifier
    }

    /// Equal for the same participant.
    public override var hash: Int { identifier.hashValue }
}
