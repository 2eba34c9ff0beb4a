package import Huddle
import HuddleClient
import HuddleStorage

/// Keeps a node from creating a second room of a name that it knows, which would grant the same locks.
package enum RoomName {
    /// Throws if the name belongs to a room that goes on without this node.
    ///
    /// Call it after the node has failed to resume a room of that name.
    package static func requireUnused(_ name: String, by node: Node, left: LeftRooms?) async throws
    {
        let advice: String = "join it with a new invitation, or choose another name"
        if try await node.read({ try $0.rooms.hasRoom(named: name) }) {
            let reason: String = await (node.read(\.membership.rejection) ?? .removed).explanation
            throw ControlFailure(
                "noRoom",
                "cannot resume the room '\(name)': \(reason)",
                hint: advice,
                exit: 2
            )
        }
        guard let left, left.contains(name) else { return }
        let isKept: Bool = await node.keptRooms.contains { $0.name == name }
        let remedy: String =
            isKept
            ? "run 'huddle recover' for the values that this node has kept"
            : "delete its line in \(left.path)"
        throw ControlFailure(
            "noRoom",
            "this node has left the room '\(name)', which goes on without it",
            hint: "\(advice); if that room no longer exists, \(remedy)",
            exit: 2
        )
    }
}
