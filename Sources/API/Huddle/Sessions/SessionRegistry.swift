import MeshEngine
import MeshSession
import MeshWire

/// The hubs of one stay's running sessions, and of the last ones that ended.
final class SessionRegistry {
    private static let endedLimit: Int = 64

    /// In the order in which the sessions started.
    private(set) var running: [SessionHub] = [] {
        didSet { runningIDs = running.map(\.context.id) }
    }

    private let room: RoomContext
    private let makeHub: (SessionID) -> SessionHub
    /// Spares the search for each message the references of the hubs.
    private var runningIDs: [SessionID] = []
    /// Kept for readers that arrive after the end.
    private var ended: [SessionHub] = []

    init(_ room: RoomContext, makeHub: @escaping (SessionID) -> SessionHub) {
        self.room = room
        self.makeHub = makeHub
    }

    deinit { for hub in running { hub.finish(.roomLeft) } }

    /// The hub of a session; for one that is not running, its sequences finish at once.
    subscript(id: SessionID) -> SessionHub {
        if let index = runningIDs.firstIndex(of: id) { return running[index] }
        if let hub = ended.first(where: { $0.context.id == id }) { return hub }
        let hub: SessionHub = makeHub(id)
        if room.isOver {
            hub.finish(.roomLeft)
        } else if id == .shared {
            // A room that has no view yet hands out this session's handle before it can start the session.
            running.append(hub)
        } else {
            hub.finish(.joinRefused(.unknownSession))
        }
        return hub
    }

    func start(_ session: RoomSession) -> SessionHub {
        ended.removeAll { $0.context.id == session.id }
        let hub: SessionHub = running.first { $0.context.id == session.id } ?? makeHub(session.id)
        hub.participants.didStart(session)
        running = running.filter { $0 !== hub } + [hub]
        return hub
    }

    /// Ends one session, or all if `id` is `nil`.
    func end(_ id: SessionID?, _ reason: GroupSessionError) {
        // Queued messages go first, so that their failures can still be reported.
        room.port.sends.close(id)
        room.port.flushSends()
        for hub in running where id == nil || hub.context.id == id {
            hub.finish(reason)
            ended = ended.suffix(Self.endedLimit - 1) + [hub]
        }
        running.removeAll(where: \.context.isOver)
    }
}
