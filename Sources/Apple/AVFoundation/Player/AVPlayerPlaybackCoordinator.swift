public import Foundation
import Huddle
import HuddleMedia
import MeshPlayback
import Synchronization

/// Says what the others call an item.
public protocol AVPlayerPlaybackCoordinatorDelegate: NSObjectProtocol, Sendable {
    /// What an item is called: the same for everybody, 1 to 1,024 bytes.
    ///
    /// Without this method, or with an empty answer, an item of the web is called by its address, and a file by
    /// what is in it: that lies elsewhere on each machine.
    func playbackCoordinator(
        _ coordinator: AVPlayerPlaybackCoordinator,
        identifierFor playerItem: AVPlayerItem
    ) -> String
}

extension AVPlayerPlaybackCoordinatorDelegate {
    /// Leaves it to the coordinator.
    public func playbackCoordinator(
        _ coordinator: AVPlayerPlaybackCoordinator,
        identifierFor playerItem: AVPlayerItem
    ) -> String { "" }
}

/// Keeps an ``AVPlayer`` beside those of the others.
///
/// What a program does with the player happens to all who have the same item on. Stalls of one leave the others
/// alone, unless they wait for them (``AVPlaybackCoordinator/suspensionReasonsThatTriggerWaiting``).
public final class AVPlayerPlaybackCoordinator: AVPlaybackCoordinator, @unchecked Sendable {
    private struct Delegate: Sendable {
        weak var object: (any AVPlayerPlaybackCoordinatorDelegate)?
    }

    private let core: PlayerCore
    private let named = Mutex(Delegate())

    init(_ core: PlayerCore) {
        self.core = core
        super.init(link: core.link)
    }

    /// The player.
    public var player: AVPlayer? { core.player }

    /// Says what the others call an item; set it before ``AVPlaybackCoordinator/coordinateWithSession(_:)``.
    public weak var delegate: (any AVPlayerPlaybackCoordinatorDelegate)? {
        get { named.withLock(\.object) }
        set { named.withLock { $0.object = newValue } }
    }

    override func connect(to session: Session, isJoined: @escaping @Sendable () -> Bool) {
        core.connect(to: session, isJoined: isJoined)
    }

    override func targetChanged() { core.refresh() }
}
