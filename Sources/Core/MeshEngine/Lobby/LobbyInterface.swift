package import MeshCrypto
package import MeshMessaging
package import MeshWire

/// What the application asks of its own lobby, or of those nearby.
package enum LobbyCommand: Sendable {
    /// Lists the room, in place of any earlier lobby; the request's number names the new one.
    case open(RequestID, application: String, name: String, capacity: Int)
    case close(lobby: RequestID)
    /// Answered by `decided`.
    case decide(RequestID, Applicant.ID, admits: Bool)
    /// Collects listings for a while. Answered by `found`.
    case browse(RequestID, application: String, duration: Duration)
    /// Asks a host for an invitation. Answered by `answered`.
    case ask(RequestID, NearbyLobby, name: String)
    /// Stops asking.
    case withdraw(RequestID)
}

package enum LobbyEvent: Sendable {
    case requested(lobby: RequestID, Applicant)
    case decided(RequestID, isAdmitted: Bool)
    case found(RequestID, [NearbyLobby])
    case answered(RequestID, LobbyOutcome)
}

/// A node that asks to enter the room.
package struct Applicant: Hashable, Sendable {
    /// The guest's key for this request.
    package typealias ID = [UInt8]

    package let id: ID
    package let node: NodeID
    package let name: String
}

/// A listing, and the addresses from which it has come.
package struct NearbyLobby: Hashable, Sendable {
    package var listing: LobbyListing
    /// Never empty.
    package var addresses: [SocketAddress]
}

/// How a request to a lobby has ended.
package enum LobbyOutcome: Sendable {
    case admitted(InviteLink, at: SocketAddress)
    case declined
    case full
    case unanswered
}
