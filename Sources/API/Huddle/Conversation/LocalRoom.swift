import FoundationEssentials
import HuddleClient
import MeshCrypto
import MeshWire

/// The room of the node that `huddle up` runs for this user, and how another program enters it.
///
/// Whoever may open that node's control socket, this user alone, may ask it for an invitation; the
/// program comes in as its guest, with an identity of its own that ends with it.
package enum LocalRoom {
    /// The control socket that the environment names, as the lab and the pytest fixture do.
    private static var namedSocket: String? {
        ProcessInfo.processInfo.environment["HUDDLE_SOCKET"].flatMap { $0.isEmpty ? nil : $0 }
    }

    /// Enters the room with a node of this process; `socket` replaces the user's own control socket.
    package static func enter(
        socket: String? = nil,
        adapt: (inout NodeConfiguration) -> Void = { _ in }
    ) async throws(EligibilityDiagnosis) -> ProgramMembership {
        guard let places = Places.ofUser else { throw .noRoom }
        let socket: String = socket ?? namedSocket ?? places.controlSocket
        struct Invite: Decodable {
            let link: String
            let interfaces: Set<String>?
        }
        let invite: Invite
        let status: LocalNodeStatus
        do throws(ControlFailure) {
            let client = try ControlClient(path: socket)
            status = try client.answer(to: client.send("status"), within: .seconds(5)).decode()
            let request = try client.send("invite.open", [JSON.Member("isForProgram", true)])
            let reply = try client.answer(to: request, within: .seconds(5))
            invite = try reply.decode(Invite.self)
        } catch {
            if ["notRunning", "noRoom"].contains(error.code) { throw .noRoom }
            throw .refused(error.message)
        }
        do {
            var configuration = configuration(places, adapt)
            // A room that stays on this machine is entered the same way.
            if InviteLink(invite.link)?.addresses.first?.isLoopback == true {
                configuration.reach = .loopback
            }
            configuration.interfaces = configuration.interfaces ?? invite.interfaces
            let node = try await Node.start(configuration)
            if socket == namedSocket, configuration.faults == nil {
                await FaultMirror.start(on: node, socket: socket)
            }
            do {
                _ = try await node.join(Invitation(invite.link))
            } catch {
                await node.stop()
                throw error
            }
            return ProgramMembership(
                node: node,
                owner: InviteLink(invite.link)?.inviter,
                socket: socket,
                roomID: status.roomID
            )
        } catch {
            throw .refused("\(error)")
        }
    }

    /// A node of this process in no room, with an identity of its own that ends with it.
    ///
    /// It keeps to the interfaces of the user's node, unless `adapt` selects others.
    package static func start(
        socket: String? = nil,
        adapt: (inout NodeConfiguration) -> Void = { _ in }
    ) async throws(HuddleError) -> Node {
        guard let places = Places.ofUser else {
            throw HuddleError(.system, "cannot locate your home directory; set HOME or HUDDLE_HOME")
        }
        var configuration: NodeConfiguration = configuration(places, adapt)
        if configuration.interfaces == nil, configuration.reach != .loopback {
            do {
                configuration.interfaces = try await LocalNodeStatus.interfaces(
                    socket: socket ?? namedSocket ?? places.controlSocket
                )
            } catch {
                let message: String = "cannot learn which interfaces to use: \(error.message)"
                throw HuddleError(.system, message, hint: nil, commandHint: error.hint)
            }
        }
        return try await Node.start(configuration)
    }

    private static func configuration(
        _ places: Places,
        _ adapt: (inout NodeConfiguration) -> Void
    ) -> NodeConfiguration {
        var configuration = NodeConfiguration(
            name: ProcessInfo.processInfo.processName,
            places: places
        )
        configuration.isEphemeral = true
        adapt(&configuration)
        return configuration
    }
}
