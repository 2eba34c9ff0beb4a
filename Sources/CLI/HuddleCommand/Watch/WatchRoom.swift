import Huddle
import HuddleConsole
import HuddleControl

/// The way of `huddle watch` into a room.
struct WatchRoom {
    let node: Node
    let room: Room
    /// Whether the room was made for this, so that nobody can come who is not invited here.
    let isNew: Bool
    /// The tie to this user's node, if the room is that node's.
    var membership: ProgramMembership?

    /// Why this viewer is no longer in the room; `nil` while it is.
    func departure() async -> String? {
        if let departure = await membership?.departure() {
            return "\(departure), and this viewer has left with it"
        }
        guard await node.room == nil else { return nil }
        return "this viewer is no longer a member of the room"
            + (await node.isEvicted ? ": a member removed it or this machine's node" : "")
    }

    /// Follows the invitation, else goes where `huddle up` is, else makes a room.
    static func enter(_ plan: WatchPlan) async throws(Failure) -> WatchRoom {
        let adapt = { (configuration: inout NodeConfiguration) in
            configuration.name = plan.name
            configuration.faults = plan.faults
            (configuration.port, configuration.interfaces) = (plan.port, plan.interfaces)
            if plan.isOnLoopback { configuration.reach = .loopback }
        }
        if let invitation = plan.invitation { return try await join(invitation, plan, adapt) }
        do {
            let membership = try await LocalRoom.enter(socket: plan.socket, adapt: adapt)
            let node = membership.node
            if let room = await node.room {
                return WatchRoom(node: node, room: room, isNew: false, membership: membership)
            }
            await node.stop()
        } catch {
            if error != .noRoom { Terminal.log(Style.yellow("huddle: \(error)")) }
        }
        let node = try await start(plan, adapt)
        do {
            let room = try await node.createRoom(named: "\(plan.name)'s films")
            return WatchRoom(node: node, room: room, isNew: true)
        } catch {
            await node.stop()
            throw Failure(error)
        }
    }

    private static func start(
        _ plan: WatchPlan,
        _ adapt: (inout NodeConfiguration) -> Void
    ) async throws(Failure) -> Node {
        do {
            return try await LocalRoom.start(socket: plan.socket, adapt: adapt)
        } catch {
            throw Failure(error)
        }
    }

    private static func join(
        _ invitation: Invitation,
        _ plan: WatchPlan,
        _ adapt: (inout NodeConfiguration) -> Void
    ) async throws(Failure) -> WatchRoom {
        let node = try await start(plan, adapt)
        do {
            let room = try await node.join(invitation)
            return WatchRoom(node: node, room: room, isNew: false)
        } catch {
            await node.stop()
            throw Failure(error)
        }
    }
}
