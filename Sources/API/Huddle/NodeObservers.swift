import MeshEngine
import MeshPlayback
import MeshWire
import Synchronization

/// What a node publishes for as long as it runs, in any room; any thread may read it.
final class NodeObservers: Sendable {
    let roomUpdates: Broadcast<RoomUpdate> = Broadcast(capacity: 1024)
    let peerChanges: Broadcast<(NodeID, PeerChange)> = Broadcast(capacity: 1024)
    let notices: NoticeRouter = NoticeRouter()

    private let clock: Mutex<ClockMap?> = Mutex(nil)

    /// Maps the node's clock to the one that the room shares.
    var sharedClock: ClockMap? {
        get { clock.withLock { $0 } }
        set { clock.withLock { $0 = newValue } }
    }

    func finish() {
        roomUpdates.finish()
        peerChanges.finish()
        sharedClock = nil
        notices.broadcast.finish()
    }
}
