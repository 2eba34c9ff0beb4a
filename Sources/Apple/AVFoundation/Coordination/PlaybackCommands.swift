public import Foundation
import MeshPlayback
import MeshTimeline
import MeshWire

/// Something that a program's own player is told.
public class AVDelegatingPlaybackCoordinatorPlaybackControlCommand: NSObject, @unchecked Sendable {
    // Unchecked since classes with heirs cannot be checked: all of them store constants alone.

    /// Who caused it; `nil` if it was this participant, or if it only repeats what holds already.
    public let originator: AVCoordinatedPlaybackParticipant?
    /// The item that is meant; with another one on, the player does nothing and says that it is done.
    public let expectedCurrentItemIdentifier: String

    init(_ command: CoordinatorCommand, by originator: AVCoordinatedPlaybackParticipant?) {
        self.originator = originator
        expectedCurrentItemIdentifier = command.item.description
    }
}

/// Run, so that ``itemTime`` is shown at ``hostClockTime``.
public final class AVDelegatingPlaybackCoordinatorPlayCommand:
    AVDelegatingPlaybackCoordinatorPlaybackControlCommand, @unchecked Sendable
{
    /// How fast.
    public let rate: Float
    /// What to show at ``hostClockTime``.
    public let itemTime: CMTime
    /// When to show it, by ``CMClock/hostTimeClock``; may lie in the past, for a player that comes late.
    public let hostClockTime: CMTime

    init(
        _ command: CoordinatorCommand,
        by originator: AVCoordinatedPlaybackParticipant?,
        rate: Int32,
        itemTime: Int64,
        at instant: Instant
    ) {
        self.rate = Timeline.rate(rate)
        self.itemTime = CMTime(itemTime: itemTime)
        hostClockTime = CMTime(instant)
        super.init(command, by: originator)
    }
}

/// Stand.
public final class AVDelegatingPlaybackCoordinatorPauseCommand:
    AVDelegatingPlaybackCoordinatorPlaybackControlCommand, @unchecked Sendable
{
    /// Whether the player shall load, since it goes on soon.
    public let shouldBufferInAnticipationOfPlayback: Bool
    /// How fast it will go on; 0 if it will not.
    public let anticipatedPlaybackRate: Float

    init(
        _ command: CoordinatorCommand,
        by originator: AVCoordinatedPlaybackParticipant?,
        anticipating rate: Int32?
    ) {
        shouldBufferInAnticipationOfPlayback = rate != nil
        anticipatedPlaybackRate = rate.map(Timeline.rate) ?? 0
        super.init(command, by: originator)
    }
}

/// Stand at a position; to go on there is another command.
public final class AVDelegatingPlaybackCoordinatorSeekCommand:
    AVDelegatingPlaybackCoordinatorPlaybackControlCommand, @unchecked Sendable
{
    /// Where.
    public let itemTime: CMTime
    /// Whether the player shall load, since it goes on soon.
    public let shouldBufferInAnticipationOfPlayback: Bool
    /// How fast it will go on; 0 if it will not.
    public let anticipatedPlaybackRate: Float
    /// When the others go on without this player; `nil` if nobody waits.
    public let completionDueDate: Date?

    init(
        _ command: CoordinatorCommand,
        by originator: AVCoordinatedPlaybackParticipant?,
        itemTime: Int64,
        anticipating rate: Int32?,
        due: Date?
    ) {
        self.itemTime = CMTime(itemTime: itemTime)
        shouldBufferInAnticipationOfPlayback = rate != nil
        anticipatedPlaybackRate = rate.map(Timeline.rate) ?? 0
        completionDueDate = due
        super.init(command, by: originator)
    }
}

/// Load where the player stands, since it goes on soon.
public final class AVDelegatingPlaybackCoordinatorBufferingCommand:
    AVDelegatingPlaybackCoordinatorPlaybackControlCommand, @unchecked Sendable
{
    /// How fast it will go on.
    public let anticipatedPlaybackRate: Float
    /// When the others go on without this player.
    public let completionDueDate: Date?

    init(
        _ command: CoordinatorCommand,
        by originator: AVCoordinatedPlaybackParticipant?,
        rate: Int32,
        due: Date
    ) {
        anticipatedPlaybackRate = Timeline.rate(rate)
        completionDueDate = due
        super.init(command, by: originator)
    }
}
