import MeshNet
import MeshWire

/// Shares an HTTP server's connections among its clients, so that none can lock the others out.
///
/// All users of a machine have the same addresses, so local clients are told apart by their user ID.
struct ConnectionQuota {
    /// Whose share a connection counts against.
    enum Client: Hashable {
        /// The user who runs the server.
        case owner
        case user(UInt32)
        case host(SocketAddress)

        /// Identifies the client at `address` of a server that listens at `server`.
        init(_ address: SocketAddress, server: SocketAddress) {
            let isWildcard: Bool = server.with(port: 0) == .any(server.family)
            let target: SocketAddress = isWildcard ? address.with(port: server.port) : server
            if let user = LocalUser.owner(ofClient: address, server: target) {
                self = user == LocalUser.current ? .owner : .user(user)
            } else {
                // One user can connect from any number of loopback addresses.
                self = .host(address.isLoopback ? .any(address.family) : address.with(port: 0))
            }
        }
    }

    /// What to do with a new connection.
    enum Decision: Equatable {
        case accept
        case refuse
        /// Accept it, and shut this socket down.
        case displace(Int32)
    }

    private struct Connection {
        enum State { case unproven, served, closing }

        let socket: Int32
        let client: Client
        var state: State = .unproven
    }

    static let total: Int = 256
    static let perClient: Int = 48

    /// Whether a client at its limit gives up its oldest connection that has had no successful request.
    private let displacesUnproven: Bool
    /// In the order of arrival.
    private var connections: [Connection] = []
    private var accepted: Client?

    init(displacesUnproven: Bool) { self.displacesUnproven = displacesUnproven }

    /// Decides on a new connection; ``opened(_:)`` follows if the server takes it.
    mutating func admit(_ client: Client) -> Decision {
        // The owner's share is reserved.
        let others: Int = connections.count { $0.client != .owner }
        guard client == .owner || others < Self.total - Self.perClient else { return .refuse }
        accepted = client
        let held: Int = connections.count { $0.client == client && $0.state != .closing }
        guard held >= Self.perClient else { return .accept }
        guard displacesUnproven,
            let index = connections.firstIndex(where: {
                $0.client == client && $0.state == .unproven
            })
        else { return .refuse }
        connections[index].state = .closing
        return .displace(connections[index].socket)
    }

    mutating func opened(_ socket: Int32) {
        if let client = accepted.take() {
            connections.append(Connection(socket: socket, client: client))
        }
    }

    /// Notes a successful request, which protects its connection from being displaced.
    mutating func served(_ socket: Int32) {
        if let index = connections.firstIndex(where: {
            $0.socket == socket && $0.state == .unproven
        }) {
            connections[index].state = .served
        }
    }

    mutating func closed(_ socket: Int32) { connections.removeAll { $0.socket == socket } }
}
