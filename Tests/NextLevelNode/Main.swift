import Huddle
import HuddleControl
import HuddleDaemon
import HuddleSQLite
import MeshEngine
import MeshSession
import MeshStore
import MeshWire

/// Stands in for `huddle up --loopback` of a later version, with a feature level that no release has.
///
/// It takes the node's name, resumes the user's room, and runs until `huddle down`.
@main
struct Main {
    @MainActor
    static func main() async throws {
        guard let places = Places.ofUser, let name = CommandLine.arguments.dropFirst().first else {
            return print("usage: NextLevelNode NAME")
        }
        let level = FeatureLevel(number: FeatureLevel.current.number + 1)
        var configuration = NodeConfiguration(name: name, places: places)
        configuration.reach = .loopback
        configuration.useSQLite()
        configuration.adapt = { $0.features = FeatureSet(level: level, renumbering: .insert) }
        let node = try await Node.start(configuration)
        var services = Daemon.Configuration(
            version: level.version + ".0",
            accept: AcceptPolicy(mode: .ask, folder: FilePath(places.state))
        )
        let (requests, stop) = AsyncStream.makeStream(of: Void.self)
        services.onDown = { stop.finish() }
        let server = try ControlServer(
            node: node,
            path: places.controlSocket,
            configuration: services
        )
        try await server.start()
        _ = try await node.resumeRoom()
        for await _ in requests {}
        await node.stop()
        await server.stop()
    }
}
