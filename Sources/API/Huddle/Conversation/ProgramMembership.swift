import MeshEngine
import MeshWire

/// A program's stay in the room of the node that let it in, which ends when that node gives up the room.
///
/// A node that leaves dismisses its connected programs. A node that is stopped or has crashed is still
/// a member, so its programs stay. They then watch its control socket, because it may return to another
/// room, or leave before they have reconnected.
package actor ProgramMembership {
    /// Why a program had to go with its node.
    package enum Departure: Sendable, CustomStringConvertible {
        case nodeLeft
        case nodeChangedRoom

        package var description: String {
            switch self {
            case .nodeLeft: "this machine's node has left the room"
            case .nodeChangedRoom: "this machine's node is now in another room"
            }
        }
    }

    private static let checkInterval: Duration = .milliseconds(250)
    /// How often the node is asked while it seems connected, in case its dismissal was lost.
    private static let connectedInterval: Duration = .seconds(5)

    /// The program's own node.
    package nonisolated let node: Node
    private let owner: NodeID?
    private let socket: String
    private let roomID: String?
    private var observed: Departure?

    /// Follows the node `owner` at `socket`, for as long as `node` is in the room `roomID`.
    init(node: Node, owner: NodeID?, socket: String, roomID: String?) {
        (self.node, self.owner, self.socket, self.roomID) = (node, owner, socket, roomID)
        Task { await follow() }
    }

    /// Why the program has gone with its node; `nil` if it is still in the room, left, or was removed.
    package func departure() async -> Departure? {
        if let observed { return observed }
        guard let owner, await node.read(\.stay.context.port.exitCause.dismissedBy) == owner else {
            return nil
        }
        // A node also dismisses a program that it removes, and then stays in the room itself.
        let status: LocalNodeStatus? = try? await LocalNodeStatus.query(socket: socket)
        return status?.roomID == roomID && status?.leftRoom != roomID ? nil : .nodeLeft
    }

    private func follow() async {
        var lastQuery: Instant = node.instant
        while await node.read(\.stay.context.isMember) {
            let isConnected: Bool =
                if let owner {
                    await node.read { $0.stay.context.port.isConnected(to: owner) }
                } else { false }
            if !isConnected || node.instant - lastQuery >= Self.connectedInterval {
                lastQuery = node.instant
                if let departure = await queryNode(), await node.read(\.stay.context.isMember) {
                    observed = departure
                    // This fails only if the program has left or stopped meanwhile.
                    _ = try? await node.leaveRoom()
                    return
                }
            }
            await node.sleep(for: Self.checkInterval)
        }
    }

    private func queryNode() async -> Departure? {
        // Without a timeout, a suspended node gets one connection, not one for each check.
        guard let status = try? await LocalNodeStatus.query(socket: socket, timeout: nil),
            status.roomID == nil || status.roomID != roomID
        else { return nil }
        if let left = status.leftRoom, left == roomID { return .nodeLeft }
        return status.roomID == nil ? nil : .nodeChangedRoom
    }
}
