import MeshTimeline
import AVFoundation
import GroupActivities
import Huddle
import MeshPlayback
import MeshWire
import TestSupport
import Testing

@MainActor
@Suite("URL credentials in AVPlayer", .enabled(if: TestFilm.isPossible), .timeLimit(.minutes(1)))
struct CredentialTests {
    @Test("do not enter the session's state", arguments: ["", "?token=SECRET"])
    func stayLocal(query: String) async throws {
        setenv("HUDDLE_PLAYER", "headless", 1)
        var configuration = NodeConfiguration(name: "ada", places: Places(below: "/nonexistent"))
        configuration.reach = .loopback
        configuration.isEphemeral = true
        let node = try await Node.start(configuration)
        let room = try await node.createRoom(named: "den")
        let conversation = Conversation()
        await conversation.use(node)
        let group = try await conversation.run {
            _ = try await Evening().activate()
            return try #require(await Evening.sessions().first { @Sendable _ in true })
        }

        // The item is announced whether or not it can be opened.
        let location = "127.0.0.1:\(node.port)/film.mkv"
        let player = AVPlayer(url: try #require(URL(string: "http://a:SECRET@\(location)\(query)")))
        player.playbackCoordinator.coordinateWithSession(group)
        group.join()
        let session = try #require(await room.sessions.first { $0.id != room.shared.id })
        let view = await session.playback.views().first { @Sendable in $0.state.current != nil }
        let identifier = String(decoding: try #require(view?.state.current).bytes, as: UTF8.self)
        #expect(identifier.hasPrefix(query.isEmpty ? "http://\(location)" : "url:"))
        #expect(!identifier.contains("SECRET"))
        player.pause()
        await node.stop()
    }
}
