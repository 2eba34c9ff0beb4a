import Huddle
import HuddleConsole
import HuddleControl
import HuddleWeb
import MeshEngine

/// The room of a film, which its guests share with nothing else.
struct WatchRoom {
    /// A stay in the room of this user's node, whose members need no invitation to the film.
    private struct Home {
        let membership: ProgramMembership
        let room: Room
        let lobby: FilmLobby
    }

    let node: Node
    let room: Room
    /// Whether this viewer has created the room.
    let isNew: Bool
    private let home: Home?

    /// The name of the room of this user's node, if the film was found or announced there.
    var homeName: String? { home?.room.name }

    /// Follows the invitation, else joins what the members of the node's room watch, else makes a room.
    static func enter(_ plan: WatchPlan) async throws(Failure) -> WatchRoom {
        let isLoopback: Bool =
            if plan.invitation == nil, !plan.isOnLoopback, plan.interfaces == nil {
                try await LocalNodeStatus.query(socket: plan.socket)?.isLoopback == true
            } else {
                plan.isOnLoopback
            }
        let adapt = { (configuration: inout NodeConfiguration) in
            configuration.name = plan.name
            configuration.faults = plan.faults
            configuration.interfaces = plan.interfaces
            if isLoopback { configuration.reach = .loopback }
        }
        let node: Node
        do {
            node = try await LocalRoom.start(socket: plan.socket) {
                adapt(&$0)
                $0.port = plan.port
            }
        } catch {
            throw Failure(error)
        }
        if let invitation = plan.invitation { return try await join(invitation, with: node) }
        let home: Home? = await enterHome(at: plan.socket, adapt)
        do {
            if let room = try await home?.lobby.enter(with: node) {
                return WatchRoom(node: node, room: room, isNew: false, home: home)
            }
            let room: Room = try await node.createRoom(named: "\(plan.name)'s films")
            return WatchRoom(node: node, room: room, isNew: true, home: home)
        } catch {
            await home?.membership.node.stop()
            await node.stop()
            throw Failure(error)
        }
    }

    /// Lets in the members of the node's room; returns `true` if the node gives up that room.
    func serveHome() async -> Bool {
        guard let home else { return false }
        let admissions: Task<Void, Never> = Task { await home.lobby.admitMembers(to: room) }
        defer { admissions.cancel() }
        // The sequence finishes when the stay ends.
        for await _ in await home.room.updates() {}
        return !Task.isCancelled
    }

    /// Why this viewer cannot go on; `nil` while it can.
    func departure() async -> String? {
        if let departure = await home?.membership.departure() {
            return "\(departure), and this viewer has left with it"
        }
        for member in [node, home?.membership.node].compactMap(\.self)
        where await member.room == nil {
            return "this viewer is no longer a member of the room"
                + (await member.read(\.membership.exit) == .evicted
                    ? ": a member removed it or this machine's node" : "")
        }
        return nil
    }

    func stop() async {
        // First, so that no member is sent to a room that is ending.
        await home?.membership.node.stop()
        await node.stop()
    }

    private static func enterHome(
        at socket: String,
        _ adapt: (inout NodeConfiguration) -> Void
    ) async -> Home? {
        let membership: ProgramMembership
        do {
            membership = try await LocalRoom.enter(socket: socket, adapt: adapt)
        } catch {
            if error != .noRoom { Terminal.log(Style.yellow("huddle: \(error)")) }
            return nil
        }
        do {
            if let room = await membership.node.room {
                return Home(
                    membership: membership,
                    room: room,
                    lobby: try await FilmLobby(in: room)
                )
            }
        } catch {
            Terminal.log(Style.yellow("huddle: the room's members will need a code: \(error)"))
        }
        await membership.node.stop()
        return nil
    }

    private static func join(
        _ invitation: Invitation,
        with node: Node
    ) async throws(Failure) -> WatchRoom {
        do {
            return WatchRoom(
                node: node,
                room: try await node.join(invitation),
                isNew: false,
                home: nil
            )
        } catch {
            await node.stop()
            throw Failure(error)
        }
    }
}
