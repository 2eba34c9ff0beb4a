import MeshSession
import MeshWire
import Synchronization

/// What a node publishes for as long as it runs, in any room; any thread may subscribe.
package final class NodeObservers: Sendable {
    /// A merge reports its conflicts all at once, and they must not displace the updates around them.
    static let updateCapacity: Int = 4 * SessionLimits.conflictEvents

    let roomUpdates: Broadcast<RoomUpdate> = Broadcast(capacity: updateCapacity)
    package let notices: Broadcast<Notice> = Broadcast(capacity: 256)
    let sessions: Broadcast<SessionUpdate> = Broadcast(capacity: 1024)

    private let makeHandle: Mutex<@Sendable (RoomStay) -> StayHandle?> = Mutex { _ in nil }

    deinit { finish() }

    /// Says how to make the handles in session updates; components cannot, because a handle holds its node.
    func provideHandles(_ make: @escaping @Sendable (RoomStay) -> StayHandle?) {
        makeHandle.withLock { $0 = make }
    }

    /// Returns `nil` once the node has been released.
    func handle(for stay: RoomStay) -> StayHandle? { makeHandle.withLock { $0 }(stay) }

    func finish() {
        sessions.finish()
        roomUpdates.finish()
        notices.finish()
    }
}
