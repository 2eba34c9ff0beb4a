import MeshEngine
import MeshMessaging
import MeshWire
import Synchronization

/// What the engine has reported about one request for a lock; any thread may read it.
final class LockStatus: Sendable {
    let request: RequestID
    private let state: Mutex<(end: Instant?, isClosed: Bool)> = Mutex((nil, false))
    private let changes: Broadcast<LockEvent> = Broadcast(capacity: 16)

    init(_ request: RequestID) { self.request = request }

    /// The end of the lease; `nil` before the grant, and once the lock is lost or released.
    var end: Instant? { state.withLock { $0.isClosed ? nil : $0.end } }

    /// Returns the events from now on, which finish when the request does.
    func events() -> MailboxSequence<LockEvent> { changes.subscribe() }

    func take(_ event: LockEvent) {
        guard case .held(_, let until) = event else {
            state.withLock { $0.isClosed = true }
            changes.send(event)
            return changes.finish()
        }
        state.withLock { $0.end = until }
        changes.send(event)
    }

    /// Ends the lock for its users, and returns whether it had lasted until now.
    @discardableResult
    func close() -> Bool {
        defer { changes.finish() }
        return state.withLock { !exchange(&$0.isClosed, with: true) }
    }
}
