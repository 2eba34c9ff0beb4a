import MeshEngine
import MeshMessaging
public import MeshWire

/// A room's public listing, through which programs on the network ask to join; see <doc:RealTime>.
///
/// It stays open until ``close()``, or until the node leaves the room or stops.
public struct Lobby: Sendable {
    /// The requests to join, until the lobby closes; a guest waits until its request is decided.
    public let requests: MailboxSequence<JoinRequest>
    fileprivate let id: RequestID
    fileprivate let stay: StayHandle

    /// Ends the listing, and declines the waiting requests; guests that were admitted still get in.
    public func close() async { await stay.read { $0.lobby.close(id) } }
}

/// A guest's request to join the room.
public struct JoinRequest: Sendable {
    private let applicant: Applicant
    private let stay: StayHandle

    init(_ applicant: Applicant, in stay: StayHandle) {
        self.applicant = applicant
        self.stay = stay
    }

    /// The guest's identity key, which it has proved.
    public var node: NodeID { applicant.node }
    /// The name that the guest has chosen, without control characters; anybody can choose any name.
    public var name: String { applicant.name.asLobbyName }

    /// Lets the guest join as a member of the room.
    ///
    /// Returns `false` if the guest has given up, the lobby is closed or full, or the request was decided before.
    @discardableResult
    public func admit() async -> Bool {
        await stay.run { await $0.lobby.decide(applicant.id, admits: true) }
    }

    /// Makes the guest's call throw ``JoinError/declined``.
    public func decline() async {
        await stay.run { await $0.lobby.decide(applicant.id, admits: false) }
    }
}

extension Room {
    /// Lists this room on the local network, and returns the lobby that receives the requests to join it.
    ///
    /// Everybody on the network can read the listing, but nobody gets in unless you admit them. A node has one
    /// lobby, so this call closes an earlier one.
    ///
    /// - Parameters:
    ///   - application: The name for which guests search. Add a version to keep incompatible programs apart.
    ///   - name: What guests see, cut to 64 bytes; the room's name by default.
    ///   - capacity: The most players, 1 to 64, this one included.
    /// - Returns: The open lobby.
    /// - Throws: ``HuddleError`` of kind `refused` for another capacity, and `noRoom` after the node has left.
    public func openLobby(
        for application: String,
        named name: String? = nil,
        capacity: Int = 64
    ) async throws(HuddleError) -> Lobby {
        let (id, requests): (RequestID, MailboxSequence<JoinRequest>) = try await stay.perform {
            stay throws(HuddleError) in
            try stay.lobby.open(for: application, named: name, capacity: capacity)
        }
        return Lobby(requests: requests, id: id, stay: stay)
    }
}
