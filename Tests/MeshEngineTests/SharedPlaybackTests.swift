import MeshConsensus
import MeshEngine
import MeshMessaging
import MeshPlayback
import MeshSession
import MeshTimeline
import MeshWire
import Testing

/// Playback through whole engines: the clock that they share, starts, and a leader that vanishes.
@Suite("Playback in a room — 50 B2, B3")
struct SharedPlaybackTests {
    static let film = ItemID("film")!

    /// Three participants with the same film on, one of which founded the room and leads.
    struct Cinema {
        let world: EngineWorld
        let session: SessionID
        private var request = RequestID(9000)

        init() throws {
            world = try EngineWorld.room(3)
            session = try world.startSession(on: 0, joining: [0, 1, 2])
            for index in 0..<3 {
                submit(
                    .item(film, card: ItemCard(), entry: nil, startAt: 0, isForAll: false),
                    by: index
                )
            }
            #expect(world.run { world.nodes.allSatisfy { $0.clock != nil } })
        }

        func timeline(_ index: Int) -> Timeline? {
            world.nodes[index].engine.room?.session(session)?.playback.timeline(of: film)
        }

        mutating func submit(_ intent: PlaybackOperation.Intent, by index: Int) {
            request += 1
            let now = world.nodes[index].clock?.session(at: world.now)
            let operation = PlaybackOperation(
                at: now ?? SessionInstant(nanoseconds: 0),
                basedOn: world.nodes[index].engine.inspectConsensus { $0.applied } ?? .zero,
                intent
            )
            world.command(
                index,
                .submit(request, .playback(operation), session: session, level: .majority)
            )
            #expect(world.run { world.result(index, request) != nil })
        }

        /// All are ready, and somebody presses play.
        mutating func run() {
            for index in 0..<3 { submit(.ready(revision: timeline(index)!.revision), by: index) }
            submit(.play(rate: nil, firstFrame: 0, isImmediate: false), by: 1)
            let pressed = self
            let isRunning = { (0..<3).allSatisfy { pressed.timeline($0)?.phase == .running } }
            #expect(world.run(for: .seconds(1), until: isRunning))
        }
    }

    @Test("all hear of a start before it is due, and their clocks agree on when that is")
    func start() throws {
        var cinema = try Cinema()
        let world = cinema.world
        #expect(cinema.timeline(0)?.phase == .paused(snaps: true))
        cinema.run()
        let at = try #require(cinema.timeline(0)?.at)
        let local = world.nodes.compactMap { $0.clock?.local(at: at) }
        #expect(local.allSatisfy { $0 > world.now }, "the last of them has heard of it by now")
        #expect(local.max()! - local.min()! < .microseconds(10))
        #expect(local.max()! - world.now < .milliseconds(30))
    }

    @Test("a start that one is never ready for begins when it is due") func due() throws {
        var cinema = try Cinema()
        cinema.submit(.play(rate: nil, firstFrame: 0, isImmediate: false), by: 1)
        let start = cinema.world.now
        let isRunning = { (cinema: Cinema) in cinema.timeline(2)?.phase == .running }
        let asked = cinema
        #expect(asked.world.run { isRunning(asked) })
        #expect(asked.world.now - start > .milliseconds(9900))
        #expect(asked.world.now - start < .milliseconds(10_100))
    }

    @Test(
        "the leader vanishes while it runs: the clock goes on, nothing is written, and a start works again"
    )
    func leaderLost() throws {
        var cinema = try Cinema()
        let world = cinema.world
        cinema.run()
        world.run(.seconds(5))
        let before = cinema.timeline(1)
        let shown = { (index: Int) in
            before!.position(at: world.nodes[index].clock!.session(at: world.now))
                - (world.now - Instant(nanoseconds: 0)).wholeNanoseconds
        }
        let expected = shown(1)
        world.passes = { from, to in from != 0 && to != 0 }
        #expect(world.run { world.nodes[1].engine.view?.members.count == 2 })
        for _ in 0..<50 {
            world.run(.milliseconds(100))
            for index in 1...2 { #expect(abs(shown(index) - expected) < 100_000) }
        }
        #expect(cinema.timeline(1) == before)
        // The new leader starts what is prepared.
        cinema.submit(.seek(itemTime: 90_000_000_000, firstFrame: 0, isImmediate: true), by: 2)
        let after = cinema
        #expect(world.run(for: .seconds(1)) { after.timeline(1)?.phase == .running })
    }

    @Test("a room without playback asks nobody for the time") func quiet() throws {
        let world = try EngineWorld.room(2)
        _ = try world.startSession(on: 0, joining: [0, 1])
        world.run(.seconds(5))
        #expect(world.nodes[1].clock == nil)
        #expect(world.nodes[0].clock != nil, "the leader has one: it is its own")
    }
}

extension EngineWorld.Node {
    /// The clock that the engine told last.
    fileprivate var clock: ClockMap? {
        for event in events.reversed() {
            if case .clock(let map) = event { return map }
        }
        return nil
    }
}
