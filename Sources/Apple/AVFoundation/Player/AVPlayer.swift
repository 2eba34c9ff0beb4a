public import Foundation
import HuddleMedia
import MeshPlayback
import MeshWire

/// Plays one item at a time, alone or in step with the players of the others in a group session.
///
/// ```swift
/// let player = AVPlayer(url: film)
/// player.playbackCoordinator.coordinateWithSession(session)
/// player.play()  // everyone who joined plays, in step
/// ```
///
/// The pictures are shown by mpv in a window of its own, which comes with the first item and goes with the player.
/// Where there is no display, or `HUDDLE_PLAYER` is `headless` in the environment, it plays without window and
/// sound.
@preconcurrency @MainActor
public class AVPlayer: NSObject {
    /// Whether a player can play.
    public enum Status: Int, Sendable {
        /// It has not tried yet.
        case unknown
        /// It can.
        case readyToPlay
        /// It cannot, for the reason in ``AVPlayer/error``.
        case failed
    }

    /// What a player does about its rate.
    public enum TimeControlStatus: Int, Sendable {
        /// It stands, and shall.
        case paused
        /// It shall run, and will once it can.
        case waitingToPlayAtSpecifiedRate
        /// It runs.
        case playing
    }

    /// Why a player that shall run does not.
    public struct WaitingReason: RawRepresentable, Hashable, Sendable {
        /// The reason's name.
        public let rawValue: String

        /// The reason of this name.
        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// It has nothing to play at this moment.
        public static let toMinimizeStalls = WaitingReason(
            rawValue: "AVPlayerWaitingToMinimizeStallsReason"
        )
        /// It opens the item.
        public static let evaluatingBufferingRate = WaitingReason(
            rawValue: "AVPlayerWaitingWhileEvaluatingBufferingRateReason"
        )
        /// It has no item.
        public static let noItemToPlay = WaitingReason(
            rawValue: "AVPlayerWaitingWithNoItemToPlayReason"
        )
        /// It starts with the others, who are not ready yet.
        public static let waitingForCoordinatedPlayback = WaitingReason(
            rawValue: "AVPlayerWaitingForCoordinatedPlaybackReason"
        )
    }

    /// What a player does at the end of an item.
    public enum ActionAtItemEnd: Int, Sendable {
        /// It goes on with the next one, as an ``AVQueuePlayer`` does.
        case advance
        /// It stands.
        case pause
        /// It stands, and keeps its rate.
        case none
    }

    nonisolated let core: PlayerCore

    /// Keeps the player beside those of the others.
    public nonisolated let playbackCoordinator: AVPlayerPlaybackCoordinator

    /// A player with nothing on.
    public nonisolated override init() {
        core = PlayerCore()
        playbackCoordinator = AVPlayerPlaybackCoordinator(core)
        super.init()
        core.begin(for: self)
    }

    /// A player of a file, or of what stands at an address with `http` or `https`.
    public nonisolated convenience init(url: URL) {
        self.init(playerItem: AVPlayerItem(url: url))
    }

    /// A player of an item.
    public nonisolated convenience init(playerItem item: AVPlayerItem?) {
        self.init()
        replaceCurrentItem(with: item)
    }

    deinit { core.end() }

    // MARK: The item

    /// What is on.
    public nonisolated var currentItem: AVPlayerItem? { core.item }

    /// Puts another item on; a player that runs goes on with it.
    public nonisolated func replaceCurrentItem(with item: AVPlayerItem?) {
        core.replace(with: item)
    }

    /// What to do at the end of an item.
    public nonisolated var actionAtItemEnd: ActionAtItemEnd {
        get { core.actionAtItemEnd }
        set { core.actionAtItemEnd = newValue }
    }

    // MARK: Playing

    /// Runs at ``defaultRate``.
    public nonisolated func play() { rate = defaultRate }

    /// Stands.
    public nonisolated func pause() { rate = 0 }

    /// Runs at a rate, without waiting for others who are not ready.
    public nonisolated func playImmediately(atRate rate: Float) {
        core.setRate(rate, isImmediate: true)
    }

    /// How fast it runs or shall run; 0 if it stands.
    ///
    /// A rate below a sixteenth, above sixteen or backwards changes nothing.
    public nonisolated var rate: Float {
        get { core.rate }
        set {
            core.setRate(
                newValue,
                snaps: playbackCoordinator.pauseSnapsToMediaTimeOfOriginator
            )
        }
    }

    /// How fast ``play()`` lets it run.
    public nonisolated var defaultRate: Float {
        get { core.defaultRate }
        set { core.defaultRate = newValue }
    }

    /// Whether it can play.
    public nonisolated var status: Status { core.facts.status }

    /// Why it cannot play.
    public nonisolated var error: (any Error)? { core.error.map(NSError.init) }

    /// What it does about its rate.
    public nonisolated var timeControlStatus: TimeControlStatus { core.facts.control }

    /// Why it does not run though it shall.
    public nonisolated var reasonForWaitingToPlay: WaitingReason? { core.facts.reason }

    // MARK: Time

    /// What is shown.
    public nonisolated func currentTime() -> CMTime { core.currentTime }

    /// Goes to a position, to the frame; in a group session everybody does.
    public nonisolated func seek(to time: CMTime) {
        core.seek(to: time) { _ in }
    }

    /// Goes to a position.
    ///
    /// - Parameters:
    ///   - time: Where.
    ///   - completionHandler: Called with whether it got there: not if another seek came first, or if there is
    ///     nothing on.
    public nonisolated func seek(
        to time: CMTime,
        completionHandler: @escaping @Sendable (Bool) -> Void
    ) {
        core.seek(to: time, completionHandler)
    }

    /// Goes to a position.
    ///
    /// - Parameter time: Where.
    /// - Returns: Whether it got there.
    @discardableResult
    public nonisolated func seek(to time: CMTime) async -> Bool {
        await withCheckedContinuation { continuation in
            core.seek(to: time) { continuation.resume(returning: $0) }
        }
    }

    /// Goes to a position; to the frame, whatever is tolerated.
    public nonisolated func seek(
        to time: CMTime,
        toleranceBefore: CMTime,
        toleranceAfter: CMTime
    ) {
        core.seek(to: time) { _ in }
    }

    /// Goes to a position; to the frame, whatever is tolerated.
    public nonisolated func seek(
        to time: CMTime,
        toleranceBefore: CMTime,
        toleranceAfter: CMTime,
        completionHandler: @escaping @Sendable (Bool) -> Void
    ) {
        core.seek(to: time, completionHandler)
    }

    /// Goes to a position; to the frame, whatever is tolerated.
    @discardableResult
    public nonisolated func seek(
        to time: CMTime,
        toleranceBefore: CMTime,
        toleranceAfter: CMTime
    ) async -> Bool {
        await seek(to: time)
    }

    // MARK: Sound

    /// How loud it is here, from 0 to 1.
    public nonisolated var volume: Float {
        get { core.volume }
        set { core.volume = newValue }
    }

    /// Whether it makes no sound here.
    public nonisolated var isMuted: Bool {
        get { core.isMuted }
        set { core.isMuted = newValue }
    }
}
