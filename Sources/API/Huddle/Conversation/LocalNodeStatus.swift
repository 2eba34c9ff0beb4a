package import HuddleClient

/// The part of a node's status that the programs on its machine need.
package struct LocalNodeStatus: Decodable, Sendable {
    private struct Process: Decodable {
        let interfaces: Set<String>?
        let isLoopback: Bool?
    }

    private struct Room: Decodable {
        let id: String?
    }

    private let node: Process
    private let room: Room?
    /// The ``roomID`` of the last room that the node has left on request.
    let leftRoom: String?

    /// The interfaces that the node is limited to, or `nil` for all.
    package var interfaces: Set<String>? { node.interfaces }
    /// Whether the node is limited to loopback.
    package var isLoopback: Bool { node.isLoopback == true }
    /// Identifies the node's room; `nil` outside a room, and while the node starts or stops.
    package var roomID: String? { room?.id }

    /// Returns the interfaces of the node at a control socket, or the remembered ones if it is stopped.
    package static func interfaces(socket: String) async throws(ControlFailure) -> Set<String>? {
        if let node = try await query(socket: socket) { return node.interfaces }
        guard let places = Places.ofUser else { return nil }
        return try AccessLimits(storedIn: places).interfaces.map(Set.init)
    }

    /// Asks the node at a control socket without blocking the thread for the response.
    ///
    /// Returns `nil` if this user has no node there. A `timeout` of `nil` waits until cancellation.
    package static func query(
        socket: String,
        timeout: Duration? = .seconds(5)
    ) async throws(ControlFailure) -> LocalNodeStatus? {
        guard let client = try? ControlClient(path: socket) else { return nil }
        return try await client.request("status", timeout: timeout).decode(LocalNodeStatus.self)
    }
}
