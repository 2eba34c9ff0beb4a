import Huddle
import HuddleConsole
import HuddleControl
import MeshCrypto
import MeshEngine
import MeshStore
import MeshWire

/// The room member that acts for browsers.
///
/// It has a temporary identity of its own. Guests therefore see only what any member sees, and
/// cannot touch the owner's node.
@MainActor
final class GatewayNode {
    private let room: Room
    let control: ControlServer

    private var tasks: [Task<Void, Never>] = []
    /// The names to show to the members.
    var guests: [String] = []

    var hasLeft: Bool {
        get async {
            await ![.connecting, .joined].contains(room.node.read(\.network.status).phase)
        }
    }

    /// Joins a room, which is a film's own if `isForFilm`, and otherwise a lasting one.
    init(
        name: String,
        invitation: WebSite.ProgramInvitation,
        isForFilm: Bool,
        folder: FilePath,
        socket: String,
        playback: PlaybackBridge
    ) async throws {
        var configuration: NodeConfiguration = NodeConfiguration(
            name: SafeText.clean(name, toBytes: Profile.nameBytes - 4) + GuestList.gatewaySuffix,
            places: Places(below: "\(folder)/node")
        )
        (configuration.isEphemeral, configuration.device) = (true, .server)
        configuration.interfaces = invitation.interfaces
        if InviteLink(invitation.link)?.addresses.first?.isLoopback == true {
            configuration.reach = .loopback
        }
        let node: Node = try await Node.start(configuration)
        do {
            room = try await node.join(Invitation(invitation.link))

            let accept: AcceptPolicy = AcceptPolicy(mode: .ask, folder: folder)
            control = try ControlServer(
                node: node,
                path: socket,
                configuration: Daemon.Configuration(version: "", accept: accept)
            )
            try await control.start()
        } catch {
            await node.stop()
            throw error
        }
        let films: Task<Void, Never> = Task { [configuration] in
            guard !isForFilm else { return await playback.run(in: room) }
            // A film's guests must not learn the name of a member who has only opened the page.
            var visitor: NodeConfiguration = configuration
            visitor.name = "a member" + GuestList.gatewaySuffix
            await playback.visitFilms(of: room, as: visitor)
        }
        tasks = [films, Task { await publishGuests() }]
    }

    private func publishGuests() async {
        repeat {
            try? await control.daemon.setGuests(guests)
        } while (try? await Task.sleep(for: .milliseconds(250))) != nil
    }

    func stop() async {
        for task in tasks { task.cancel() }
        await room.node.stop()
        await control.stop()
        for task in tasks { await task.value }
    }
}
