import Huddle
import Testing

@Suite("The lifetime and the log of a real node", .timeLimit(.minutes(1)))
struct NodeLifetimeTests {
    @Test("a released node stops, and the others log that")
    func released() async throws {
        let stage = try Stage()
        defer { stage.remove() }
        let (events, feed) = AsyncStream.makeStream(of: LogEvent.self)
        var configuration = stage.configuration("ada")
        configuration.logHandler = { feed.yield($0) }
        let ada = try await Node.start(configuration)
        let room = try await ada.createRoom(named: "den")

        func nextEvent() async throws -> LogEvent {
            for await event in events where event.kind == .membership { return event }
            throw CancellationError()
        }
        func visit() async throws -> NodeID {
            let bob = try await stage.start("bob")
            try await bob.join(room).standingSession("chat").values.set("key", to: [1])
            let joined = try await nextEvent()
            #expect(joined.member == bob.id && joined.description.hasSuffix("joined"))
            return bob.id
        }
        let bob = try await visit()
        let lost = try await nextEvent()
        #expect(lost.member == bob && lost.description.hasSuffix("is unreachable"))
        await ada.stop()
    }
}
