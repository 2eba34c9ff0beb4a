import MeshConsensus
import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire
import Testing

@Suite("Messages that a snapshot contains")
struct StateCutTests {
    @Test("a message that waits for the room's state is still skipped when its session ends")
    func coveredAtEnd() throws {
        let world = try EngineWorld.room(3)
        let session = try world.startSession(on: 1, joining: [1, 2])
        let state = try #require(world.nodes[2].engine.room?.session(session))
        let newcomer = try #require(state.participant(of: world.nodes[2].engine.process))

        // An unread message keeps the provider from taking its snapshot yet.
        world.pause("slow", on: 1, true)
        world.send(
            OutboundMessage(session: session, channel: "slow", payload: [1]),
            as: 70,
            from: 2
        )
        world.run(.milliseconds(20))
        world.command(2, .messaging(.requestState(71, session, newcomer.id)))
        world.run(.milliseconds(20))

        // The newcomer misses a write, so the provider's next broadcast waits for it there.
        world.passes = { from, to in (from, to) != (0, 2) }
        world.command(
            1,
            .submit(72, .put(key: "a", value: [1]), session: session, level: .majority)
        )
        try #require(world.run { world.result(1, 72) != nil })
        world.send(
            OutboundMessage(session: session, channel: "chat", payload: [7]),
            as: 73,
            from: 1
        )
        world.pause("slow", on: 1, false)
        let wanted = {
            world.first(1) {
                if case .messaging(.snapshotWanted(_, let at)) = $0 { at } else { nil }
            }
        }
        try #require(world.run { wanted() != nil })
        world.command(1, .messaging(.provideState(session, try #require(wanted()), .bytes([7]))))
        try #require(
            world.run {
                world.count(2) { if case .messaging(.covered) = $0 { true } else { false } } > 0
            }
        )
        try #require(world.nodes[2].engine.messaging.isWaitingForState)

        world.command(
            1,
            .submit(74, .endSession(isExpiry: false), session: session, level: .majority)
        )
        try #require(world.run { world.result(1, 74) != nil })
        world.passes = { _, _ in true }
        try #require(world.run { world.nodes[2].engine.room?.session(session) == nil })
        #expect(world.payloads(2) == [])
        #expect(world.nodes[2].engine.messaging.statistics.covered == 1)
    }
}
