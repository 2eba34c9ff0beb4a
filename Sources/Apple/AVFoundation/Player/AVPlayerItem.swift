public import Combine
public import Foundation
import HuddleMedia
import Synchronization

/// An asset as a player shows it: how far it has come, and whether it can be played at all.
@preconcurrency @MainActor
public class AVPlayerItem: NSObject {
    /// Whether an item can be played.
    public enum Status: Int, Sendable {
        /// Nobody has tried yet.
        case unknown
        /// It can.
        case readyToPlay
        /// It cannot, for the reason in ``AVPlayerItem/error``.
        case failed
    }

    struct State: Sendable {
        var status = Status.unknown
        var error: PlayerError?
        var duration = CMTime.indefinite
        weak var core: PlayerCore?
    }

    nonisolated let state = Mutex(State())
    nonisolated let changes = Changes<Void>()

    /// What is played.
    public nonisolated let asset: AVAsset

    /// What a file holds, or what stands at an address.
    public nonisolated convenience init(url: URL) {
        self.init(asset: AVURLAsset(url: url))
    }

    /// An asset as an item for one player.
    public nonisolated init(asset: AVAsset) {
        self.asset = asset
    }

    /// Whether it can be played.
    public nonisolated var status: Status { state.withLock(\.status) }

    /// Why it cannot be played.
    public nonisolated var error: (any Error)? { state.withLock(\.error).map(NSError.init) }

    /// How long it is; indefinite until that is known, and for what is live.
    public nonisolated var duration: CMTime { state.withLock(\.duration) }

    /// What is shown of it; zero if no player has it on.
    public nonisolated func currentTime() -> CMTime {
        guard let core = state.withLock(\.core), core.item === self else { return .zero }
        return core.currentTime
    }

    /// What a property is, at once and after each change of ``status`` and ``duration``.
    public nonisolated func publisher<Value>(
        for keyPath: KeyPath<AVPlayerItem, Value>
    ) -> some Publisher<Value, Never> {
        Deferred { [changes] in
            changes.subject.map { self[keyPath: keyPath] }.prepend(self[keyPath: keyPath])
        }
    }

    /// Posted after the item went to another place than time took it to.
    public nonisolated static let timeJumpedNotification = Notification.Name(
        "AVPlayerItemTimeJumpedNotification"
    )
    /// Whose doing a jump was: a `UUID` of ``AVPlaybackCoordinator/otherParticipants``; absent if one's own.
    public nonisolated static let timeJumpedOriginatingParticipantKey =
        "AVPlayerItemTimeJumpedOriginatingParticipantKey"
    /// Posted after the item was played to its end.
    public nonisolated static let didPlayToEndTimeNotification = Notification.Name(
        "AVPlayerItemDidPlayToEndTimeNotification"
    )
}

extension Notification.Name {
    /// ``AVPlayerItem/didPlayToEndTimeNotification`` by its older name.
    public static let AVPlayerItemDidPlayToEndTime = AVPlayerItem.didPlayToEndTimeNotification
    /// ``AVPlayerItem/timeJumpedNotification`` by its older name.
    public static let AVPlayerItemTimeJumped = AVPlayerItem.timeJumpedNotification
}

extension NSError {
    /// A player's error as Foundation has them, with a sentence for people.
    convenience init(_ error: PlayerError) {
        self.init(
            domain: "AVFoundationErrorDomain",
            code: -11800,
            userInfo: [NSLocalizedDescriptionKey: "\(error)"]
        )
    }
}
