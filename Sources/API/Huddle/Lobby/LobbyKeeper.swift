import MeshCrypto
import MeshEngine
import MeshMessaging
import MeshWire

/// Opens and closes the lobby of one stay, and passes its requests to the application.
final class LobbyKeeper {
    private let room: RoomContext
    private let port: any EnginePort
    private var current: (id: RequestID, requests: Broadcast<JoinRequest>)?

    init(_ room: RoomContext) {
        self.room = room
        port = room.port
    }

    func open(
        for application: String,
        named name: String?,
        capacity: Int
    ) throws(HuddleError) -> (id: RequestID, requests: MailboxSequence<JoinRequest>) {
        guard (1...Limits.members).contains(capacity) else {
            throw HuddleError(.refused, "a lobby's capacity must be 1 to \(Limits.members)")
        }
        finish()
        let id: RequestID = port.takeRequest()
        let requests: Broadcast<JoinRequest> = Broadcast(capacity: 1024)
        current = (id, requests)
        port.handle(
            .lobby(
                .open(
                    id,
                    application: application,
                    name: (name ?? room.name).asLobbyName,
                    capacity: capacity
                )
            )
        )
        return (id, requests.subscribe())
    }

    func close(_ id: RequestID) {
        guard current?.id == id else { return }
        finish()
        port.handle(.lobby(.close(lobby: id)))
    }

    func receive(_ request: JoinRequest, in lobby: RequestID) {
        if current?.id == lobby { current?.requests.send(request) }
    }

    /// Returns whether the guest is admitted.
    @discardableResult
    func decide(_ applicant: Applicant.ID, admits: Bool) async -> Bool {
        guard !room.isOver else { return false }
        let event: Event? = await port.perform(cancellation: .ignored) {
            .lobby(.decide($0, applicant, admits: admits))
        }
        return if case .lobby(.decided(_, let isAdmitted))? = event { isAdmitted } else { false }
    }

    func finish() { current.take()?.requests.finish() }
}

extension String {
    /// The text as a lobby's datagram carries it, and as it is safe to show.
    var asLobbyName: String { SafeText.clean(self, toBytes: LobbyListing.nameBytes) }
}
