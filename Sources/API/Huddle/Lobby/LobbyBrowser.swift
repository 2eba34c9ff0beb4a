import MeshEngine
import MeshMessaging
import MeshWire

/// Finds other nodes' lobbies, and asks their hosts for invitations.
struct LobbyBrowser {
    private static let longestSearch: Duration = .seconds(60)

    private let port: any EnginePort

    init(port: any EnginePort) { self.port = port }

    func rooms(for application: String, within duration: Duration) async -> [NearbyRoom] {
        let bounded: Duration = min(max(duration, .zero), Self.longestSearch)
        let event: Event? = await port.perform {
            .lobby(.browse($0, application: application, duration: bounded))
        }
        guard case .lobby(.found(_, let lobbies))? = event else { return [] }
        return lobbies.map(NearbyRoom.init).sorted { ($0.name, $0.host) < ($1.name, $1.host) }
    }

    /// Waits for the host's decision, for as long as the host keeps answering.
    func invitation(to room: NearbyRoom, for name: String) async throws(JoinError) -> Invitation {
        let request: RequestID = port.takeRequest()
        let event: Event? = await port.perform(as: request) {
            .lobby(.ask($0, room.lobby, name: name.asLobbyName))
        }
        guard case .lobby(.answered(_, let outcome))? = event else {
            if !port.isStopping { port.handle(.lobby(.withdraw(request))) }
            throw .cancelled
        }
        switch outcome {
        case .admitted(let link, let address):
            var invitation: Invitation = Invitation(.link(link))
            invitation.addresses = [address]
            return invitation
        case .declined: throw .declined
        case .full: throw .roomFull
        case .unanswered: throw .unreachable(address: room.lobby.addresses[0])
        }
    }
}
