import MeshEngine
import MeshSession
import MeshWire

/// The hubs of the running sessions, and of the last ones that ended.
final class SessionRegistry {
    let updates: Broadcast<SessionUpdate> = Broadcast(capacity: 1024)
    let scheduler: ReadScheduler
    /// In the order in which the sessions started.
    private(set) var hubs: [SessionHub] = []
    /// Whether the node has stopped.
    private(set) var isClosed: Bool = false

    private let memberships: MembershipCounter
    /// Kept for readers that arrive after the end.
    private var ended: [SessionHub] = []

    init(_ memberships: MembershipCounter, scheduler: ReadScheduler) {
        self.memberships = memberships
        self.scheduler = scheduler
    }

    deinit { close() }

    /// The hub of a session in the current room.
    subscript(id: SessionID) -> SessionHub {
        self[SessionKey(id: id, membership: memberships.current)]
    }

    /// The hub of a session; for one that is not running, its sequences finish at once.
    subscript(key: SessionKey) -> SessionHub {
        if let hub = hubs.first(where: { $0.key == key }) ?? ended.first(where: { $0.key == key }) {
            return hub
        }
        let hub: SessionHub = SessionHub(key, scheduler: scheduler)
        if isClosed || key.membership != memberships.current {
            hub.finish(.roomLeft)
        } else if key.id == .shared {
            // A suspended room hands out this session's handle before it can start the session.
            hubs.append(hub)
        } else {
            hub.finish(.joinRefused(.unknownSession))
        }
        return hub
    }

    func start(_ id: SessionID, _ info: SessionHub.Info, on node: Node) {
        let key: SessionKey = node.key(of: id)
        ended.removeAll { $0.key == key }
        let hub: SessionHub = hubs.first { $0.key == key } ?? SessionHub(key, scheduler: scheduler)
        hub.info = info
        hubs = hubs.filter { $0 !== hub } + [hub]
        // A subscriber may remember the session from an earlier stay in the room.
        if let update = hub.update(on: node, isAgain: true) { updates.send(update) }
    }

    /// Ends one session, or all if `id` is `nil`.
    func end(_ id: SessionID?, _ reason: GroupSessionError) {
        for hub in hubs where id == nil || hub.id == id {
            hub.finish(reason)
            ended = ended.suffix(63) + [hub]
        }
        hubs.removeAll { $0.end != nil }
    }

    func close() {
        isClosed = true
        end(nil, .roomLeft)
        updates.finish()
    }
}

extension Node {
    /// Runs `body` on the node's thread with a session's hub.
    func withHub<Value: Sendable>(
        of session: SessionKey,
        _ body: @Sendable (SessionHub, isolated Node) -> Value
    ) -> Value {
        body(registry[session], self)
    }

    /// The replicated state of a session; `nil` once it or its membership has ended.
    func state(of session: SessionKey) -> RoomSession? {
        isCurrent(session.membership) ? driver.engine.room?.session(session.id) : nil
    }
}
