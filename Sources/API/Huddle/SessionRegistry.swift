import MeshEngine
import MeshSession
import MeshWire

/// The hubs of the running sessions, and of the last ones that ended.
final class SessionRegistry {
    let updates: Broadcast<SessionUpdate> = Broadcast(capacity: 1024)
    let scheduler: ReadScheduler
    /// In the order in which the sessions started.
    private(set) var hubs: [SessionHub] = []

    /// Kept for readers that arrive after the end.
    private var ended: [SessionHub] = []
    private var isClosed: Bool = false

    init(scheduler: ReadScheduler) { self.scheduler = scheduler }

    deinit { close() }

    subscript(id: SessionID) -> SessionHub {
        if let hub = hubs.first(where: { $0.id == id }) ?? ended.first(where: { $0.id == id }) {
            return hub
        }
        let hub = SessionHub(id, scheduler: scheduler)
        if isClosed { hub.finish(.roomLeft) } else { hubs.append(hub) }
        return hub
    }

    func start(_ update: SessionUpdate) {
        ended.removeAll { $0.id == update.session.id }
        let hub: SessionHub = self[update.session.id]
        hub.update = update
        hubs = hubs.filter { $0 !== hub } + [hub]
        // A subscriber may remember the session from an earlier stay in the room.
        var offer: SessionUpdate = update
        offer.isAgain = true
        updates.send(offer)
    }

    /// Ends one session, or all if `id` is `nil`.
    func end(_ id: SessionID?, _ reason: GroupSessionError) {
        for hub in hubs where id == nil || hub.id == id {
            hub.finish(reason)
            ended = ended.suffix(63) + [hub]
        }
        hubs.removeAll { $0.end != nil }
    }

    /// Forgets the ended sessions, whose IDs may be valid again in the next room.
    func forgetEnded() { ended = [] }

    func close() {
        isClosed = true
        end(nil, .roomLeft)
        updates.finish()
    }
}

extension Node {
    /// Runs `body` on the node's thread with a session's hub.
    func withHub<Value: Sendable>(
        of session: SessionID,
        _ body: @Sendable (SessionHub, isolated Node) -> Value
    ) -> Value {
        body(registry[session], self)
    }

    func state(of session: SessionID) -> RoomSession? { engine.room?.session(session) }
}
