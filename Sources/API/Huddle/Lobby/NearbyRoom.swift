import MeshCrypto
import MeshEngine
public import MeshWire

/// A room on the local network whose host has opened a ``Lobby``.
public struct NearbyRoom: Hashable, Identifiable, Sendable {
    let lobby: NearbyLobby

    /// The identity key of the node that has opened the lobby, which it has proved.
    public var host: NodeID { lobby.listing.host }
    /// The same as ``host``.
    public var id: NodeID { host }
    /// The name that the host has chosen, without control characters; anybody can choose any name.
    public var name: String { lobby.listing.name.asLobbyName }
    /// The members that are in the host's reach, itself included.
    public var playerCount: Int { Int(lobby.listing.players) }
    /// The most players that the lobby admits.
    public var capacity: Int { Int(lobby.listing.capacity) }
}

extension Node {
    /// Listens for the lobbies of an application on the local network, and returns their rooms sorted by name.
    ///
    /// It takes `duration`, up to a minute; call it again to refresh a list. It returns at most 256 rooms, and none
    /// if it is cancelled.
    public func nearbyRooms(
        for application: String,
        within duration: Duration = .seconds(1)
    ) async -> [NearbyRoom] {
        await perform { await $0.browser.rooms(for: application, within: duration) }
    }
}
