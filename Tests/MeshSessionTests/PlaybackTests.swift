import MeshSession
import MeshTimeline
import MeshWire
import Testing

/// A session's playback, as the log makes it.
@Suite("Timelines — 50 B3, B4") struct PlaybackTests {
    static let item = ItemID("film")!
    static let film = operation(
        .item(item, card: ItemCard(), entry: nil, startAt: 0, isForAll: true)
    )

    static func operation(
        _ intent: PlaybackOperation.Intent,
        at milliseconds: Int64 = 0,
        basedOn: Position = Position(epoch: Epoch(counter: 9, proposer: 0), index: 0)
    ) -> PlaybackOperation {
        PlaybackOperation(at: instant(milliseconds), basedOn: basedOn, intent)
    }

    static func instant(_ milliseconds: Int64) -> SessionInstant {
        SessionInstant(nanoseconds: milliseconds * 1_000_000)
    }

    /// Three participants with one film on, all of them ready.
    struct Stage {
        var bench = Bench.joined()

        init(isReady: Bool = true) {
            apply(film.intent)
            apply(film.intent, by: Bench.b)
            apply(film.intent, by: Bench.c)
            if isReady { allReady() }
        }

        var playback: PlaybackState { bench.current?.playback ?? PlaybackState() }
        var timeline: Timeline { playback.timeline(of: item)! }

        @discardableResult
        mutating func apply(
            _ intent: PlaybackOperation.Intent,
            at milliseconds: Int64 = 0,
            by process: ProcessID = Bench.a,
            basedOn: Position? = nil
        ) -> CommandResult {
            let operation = operation(intent, at: milliseconds, basedOn: basedOn ?? bench.last)
            return bench.apply(.playback(operation), by: process)
        }

        mutating func allReady() {
            for process in [Bench.a, Bench.b, Bench.c] {
                apply(.ready(revision: timeline.revision), by: process)
            }
        }

        /// Presses play, and the leader starts it.
        mutating func run(from milliseconds: Int64 = 0) {
            apply(.play(rate: nil, firstFrame: 0, isImmediate: false), at: milliseconds)
            apply(.go(revision: timeline.revision), at: milliseconds)
        }
    }

    @Test("a start waits for those who load: 10 s at first, 2 s later, not at all at once")
    func due() {
        var stage = Stage(isReady: false)
        stage.apply(.play(rate: nil, firstFrame: 0, isImmediate: false), at: 1000)
        #expect(stage.timeline.phase == .preparing(due: Self.instant(11_000)))
        stage.apply(.pause(itemTime: 0, snaps: true))
        stage.allReady()
        stage.apply(.play(rate: nil, firstFrame: 0, isImmediate: false), at: 1000)
        #expect(stage.timeline.phase == .preparing(due: Self.instant(3000)))
        stage.apply(.play(rate: nil, firstFrame: 0, isImmediate: true), at: 1500)
        #expect(stage.timeline.phase == .preparing(due: Self.instant(1500)))
    }

    @Test("only the leader starts what is prepared, and only as it is now") func go() {
        var stage = Stage()
        let old = stage.timeline.revision
        stage.apply(.play(rate: nil, firstFrame: 40_000_000, isImmediate: false))
        #expect(stage.apply(.go(revision: old), by: Bench.b) == .refused(.notLeader))
        stage.apply(.seek(itemTime: 7_000_000_000, firstFrame: 40_000_000, isImmediate: false))
        #expect(stage.apply(.go(revision: old)) == .refused(.stale))
        #expect(stage.apply(.go(revision: stage.timeline.revision), at: 500) == .done)
        #expect(stage.timeline.position(at: Self.instant(400)) == 7_040_000_000)
        #expect(stage.timeline.position(at: Self.instant(1500)) == 8_040_000_000)
    }

    @Test("a seek never lets run what stood, and what ran runs on") func seek() {
        var stage = Stage()
        stage.apply(.seek(itemTime: 5, firstFrame: 0, isImmediate: true))
        #expect(stage.timeline.phase == .paused(snaps: true))
        stage.run()
        stage.apply(.seek(itemTime: 9, firstFrame: 0, isImmediate: false), at: 100)
        #expect(stage.timeline.phase == .preparing(due: Self.instant(1100)))
        #expect(stage.timeline.itemTime == 9)
    }

    @Test("of four presses at once each is one change at most") func presses() {
        var stage = Stage()
        stage.run()
        let running = stage.timeline
        #expect(stage.apply(.play(rate: nil, firstFrame: 0, isImmediate: false)) == .done)
        #expect(stage.timeline == running)
        stage.apply(.pause(itemTime: 33, snaps: true), by: Bench.b)
        let paused = stage.timeline
        stage.apply(.pause(itemTime: 34, snaps: true), by: Bench.c)
        #expect(stage.timeline == paused)
    }

    @Test("who was ready stays ready through a pause of any length") func readiness() {
        var stage = Stage()
        let revision = stage.timeline.revision
        stage.apply(.play(rate: nil, firstFrame: 0, isImmediate: false))
        stage.apply(.pause(itemTime: 0, snaps: true), at: 500)
        #expect(stage.timeline.revision == revision)
    }

    @Test("another rate goes on from where the item is") func rate() {
        var stage = Stage()
        stage.run(from: 0)
        stage.apply(.rate(2_000_000), at: 1000)
        #expect(stage.timeline.position(at: Self.instant(1000)) == 1_000_000_000)
        #expect(stage.timeline.position(at: Self.instant(2000)) == 3_000_000_000)
        #expect(stage.apply(.rate(0)) == .refused(.invalid))
    }

    @Test("two who move on at once skip one item and not two") func next() throws {
        var stage = Stage()
        let seen = stage.bench.last
        let second = try #require(ItemID("second"))
        let third = try #require(ItemID("third"))
        func next(_ item: ItemID) -> PlaybackOperation.Intent {
            .item(item, card: ItemCard(), entry: nil, startAt: 0, isForAll: true)
        }
        #expect(stage.apply(next(second), basedOn: seen) == .done)
        #expect(stage.apply(next(third), by: Bench.b, basedOn: seen) == .refused(.stale))
        #expect(stage.playback.current == second)
        #expect(stage.playback.seats.allSatisfy { $0.item == second && $0.ready == .zero })
    }

    @Test("the next item runs if this one ran, and what is left behind stands")
    func turnWhileRunning() throws {
        var stage = Stage()
        let second = try #require(ItemID("second"))
        func turn(_ item: ItemID) -> PlaybackOperation.Intent {
            .item(item, card: ItemCard(), entry: nil, startAt: 0, isForAll: true)
        }
        stage.run()
        stage.apply(turn(second), at: 12_000)
        let next = stage.playback.timeline(of: second)
        #expect(next?.phase == .preparing(due: Self.instant(22_000)))
        #expect(stage.timeline.phase == .paused(snaps: true))
        // Back again, it begins anew.
        stage.apply(.pause(itemTime: 0, snaps: true), at: 13_000)
        stage.apply(turn(Self.item), at: 14_000)
        #expect(stage.timeline.phase == .paused(snaps: true))
        #expect(stage.timeline.itemTime == 0)
    }

    @Test("the end of one item is the start of the next, once the longest copy is through")
    func playlist() throws {
        var stage = Stage()
        let second = try #require(ItemID("second"))
        let entries = [
            PlaylistEntry(id: 1, item: Self.item), PlaylistEntry(id: 2, item: second),
        ]
        stage.apply(.enqueue(entries, after: nil))
        func film(_ seconds: Int64) -> PlaybackOperation.Intent {
            let card = ItemCard(duration: seconds * 1_000_000_000)
            return .item(Self.item, card: card, entry: 1, startAt: 0, isForAll: true)
        }
        stage.apply(film(60))
        stage.apply(film(70), by: Bench.b)
        stage.apply(film(61), by: Bench.c)
        stage.run()
        let revision = stage.timeline.revision
        #expect(stage.apply(.ended(revision: revision), at: 60_000) == .refused(.stale))
        #expect(stage.apply(.ended(revision: revision), at: 70_000, by: Bench.b) == .done)
        #expect(stage.timeline.phase == .ended)
        let next = stage.playback.timeline(of: second)
        #expect(stage.playback.current == second)
        #expect(next?.phase == .preparing(due: Self.instant(80_000)))
        #expect(stage.playback.seats.allSatisfy { $0.item == second })
        // Another player that came to the end of the first says nothing new.
        #expect(
            stage.apply(.ended(revision: revision), at: 70_001, by: Bench.c) == .refused(.stale)
        )
    }

    /// A list whose first entries name these items, with the first of them on.
    private func list(_ names: String...) throws -> Stage {
        var stage = Stage()
        let entries = try names.enumerated().map {
            PlaylistEntry(id: UInt64($0.offset) + 1, item: try #require(ItemID($0.element)))
        }
        stage.apply(.enqueue(entries, after: nil))
        stage.apply(
            .item(entries[0].item, card: ItemCard(), entry: 1, startAt: 0, isForAll: true)
        )
        return stage
    }

    @Test("what nobody can play is passed over, and a list of nothing else comes to its end")
    func broken() throws {
        var stage = try list("film", "film", "second", "third")
        stage.run()
        let broken = PlaybackSuspension(token: 1, reason: .coordinatedPlaybackNotPossible)
        let seen = stage.bench.last
        stage.apply(.suspend(broken), at: 1000)
        stage.apply(.suspend(PlaybackSuspension(token: 1, reason: .stallRecovery)), by: Bench.b)
        stage.apply(.suspend(broken), at: 1000, by: Bench.c)
        #expect(stage.playback.currentEntry == 1, "one of them stalls only")
        #expect(stage.timeline.phase == .running)
        stage.bench.apply(.leave, by: Bench.b)
        stage.apply(.suspend(broken), at: 2000, by: Bench.c)
        // The same film once more would be no better.
        #expect(stage.playback.currentEntry == 3)
        #expect(stage.playback.seats.allSatisfy { $0.suspensions.isEmpty })
        let second = try #require(stage.playback.current)
        #expect(stage.playback.timeline(of: second)?.phase == .preparing(due: Self.instant(12_000)))
        // What was meant of the first comes late.
        for process in [Bench.a, Bench.c] {
            stage.apply(.suspend(broken), by: process, basedOn: seen)
        }
        #expect(stage.playback.currentEntry == 3)
        for entry in [4, 4] as [UInt64] {
            for process in [Bench.a, Bench.c] { stage.apply(.suspend(broken), by: process) }
            #expect(stage.playback.currentEntry == entry)
        }
    }

    @Test("who goes back goes back over what nobody can play") func back() throws {
        var stage = try list("film", "second", "third")
        let third = try #require(ItemID("third"))
        let second = try #require(ItemID("second"))
        for (item, entry) in [(third, 3), (second, 2)] as [(ItemID, UInt64)] {
            stage.apply(.item(item, card: ItemCard(), entry: entry, startAt: 0, isForAll: true))
        }
        let broken = PlaybackSuspension(token: 1, reason: .coordinatedPlaybackNotPossible)
        // One of them was about to load what was on before.
        stage.apply(
            .item(third, card: ItemCard(), entry: nil, startAt: 0, isForAll: false),
            by: Bench.c
        )
        // Where nothing is left before it, all go on; and at the end they stay.
        for entry in [1, 2, 3, 3] as [UInt64] {
            for process in [Bench.a, Bench.b, Bench.c] {
                stage.apply(.suspend(broken), by: process)
            }
            #expect(stage.playback.currentEntry == entry)
        }
    }

    @Test("the same film twice in a row is two entries")
    func twice() throws {
        var stage = try list("film", "film", "second")
        stage.run()
        func next(_ item: ItemID, _ entry: UInt64) -> PlaybackOperation.Intent {
            .item(item, card: ItemCard(), entry: entry, startAt: 0, isForAll: true)
        }
        let seen = stage.bench.last
        #expect(stage.apply(next(Self.item, 2), at: 5000, basedOn: seen) == .done)
        #expect(stage.timeline.phase == .preparing(due: Self.instant(15_000)))
        #expect(stage.timeline.itemTime == 0)
        let second = try #require(ItemID("second"))
        #expect(stage.apply(next(second, 3), by: Bench.b, basedOn: seen) == .refused(.stale))
        stage.allReady()
        stage.apply(.go(revision: stage.timeline.revision), at: 5000)
        #expect(stage.apply(.ended(revision: stage.timeline.revision), at: 9000) == .done)
        #expect(stage.playback.currentEntry == 3)
    }

    @Test("a stall holds the others only where the rules say so, and not for ever") func hold()
        throws
    {
        var stage = Stage()
        stage.run()
        let stall = PlaybackSuspension(token: 1, reason: .stallRecovery)
        stage.apply(.suspend(stall), at: 1000, by: Bench.b)
        #expect(stage.timeline.phase == .running)
        stage.apply(.resume(token: 1, proposing: nil), at: 1500, by: Bench.b)

        var rules = PlaybackRules()
        rules.waits = [.init(.stallRecovery, milliseconds: 10_000)]
        #expect(
            stage.apply(.rules(rules), by: Bench.b)
                == .refused(.notLead(holder: stage.bench.id(Bench.a)))
        )
        stage.apply(.rules(rules))
        stage.apply(.suspend(stall), at: 2000, by: Bench.b)
        let due = Self.instant(12_000)
        let holder = stage.bench.id(Bench.b)
        #expect(stage.timeline.phase == .held(by: holder, reason: .stallRecovery, due: due))
        #expect(stage.timeline.itemTime == 2_000_000_000)
        // The leader lets go, and the same suspension never holds again.
        #expect(stage.apply(.release(revision: stage.timeline.revision), at: 12_000) == .done)
        #expect(stage.timeline.phase == .preparing(due: Self.instant(14_000)))
        #expect(stage.playback.seat(of: holder)?.suspensions.first?.isReleased == true)
    }

    @Test("what the lead keeps for itself others do not do") func rights() {
        var stage = Stage()
        var rules = PlaybackRules()
        rules.leadOnly = [.item, .playPause]
        stage.apply(.rules(rules))
        let refusal = CommandResult.refused(.notLead(holder: stage.bench.id(Bench.a)))
        let play = PlaybackOperation.Intent.play(rate: nil, firstFrame: 0, isImmediate: false)
        #expect(stage.apply(play, by: Bench.b) == refusal)
        #expect(
            stage.apply(.seek(itemTime: 1, firstFrame: 0, isImmediate: false), by: Bench.b) == .done
        )
        #expect(stage.apply(play) == .done)
    }

    @Test("who leaves has no seat any more, and a snapshot holds all of it") func snapshot() throws
    {
        var stage = Stage()
        stage.run()
        stage.apply(
            .suspend(PlaybackSuspension(token: 4, reason: .playingInterstitial)),
            by: Bench.b
        )
        let entry = PlaylistEntry(
            id: 3,
            item: Self.item,
            card: ItemCard(title: "A film", duration: 9)
        )
        stage.apply(.enqueue([entry], after: nil))
        stage.bench.apply(.leave, by: Bench.c)
        #expect(stage.playback.seats.count == 2)
        let bytes = stage.bench.room.snapshot()
        var copy = RoomState(digest: Bench.digest)
        try copy.restore(from: bytes.span.bytes)
        #expect(copy.session(Bench.session)?.playback == stage.playback)
        #expect(copy.snapshot() == bytes)
    }

    @Test(
        "any row of operations leaves one position an instant, no wait past its due, and round trips"
    )
    func property() throws {
        for seed in UInt64(1)...300 {
            var generator = SeededGenerator(seed: seed)
            var stage = Stage(isReady: false)
            var wasPaused = true
            for step in Int64(0)..<60 {
                let intent = Self.random(stage.timeline.revision, using: &generator)
                let writer = Self.operation(intent, at: step * 100)
                let payload = RoomCommand.playback(writer).payload
                #expect(try RoomCommand(type: 0x38, payload: payload) == .playback(writer))
                let process = [Bench.a, Bench.b, Bench.c].randomElement(using: &generator)!
                let before = stage.playback
                let result = stage.apply(intent, at: step * 100, by: process)
                if case .refused = result { #expect(stage.playback == before) }
                if case .seek = intent, wasPaused {
                    #expect(stage.timeline.phase != .running, "a seek never starts: seed \(seed)")
                }
                if case .paused = stage.timeline.phase {
                    wasPaused = true
                } else {
                    wasPaused = false
                }
                switch stage.timeline.phase {
                case .preparing(let due), .held(_, _, let due):
                    #expect(due - Self.instant(step * 100) <= .seconds(600))
                case .paused, .running, .ended: break
                }
                let now = Self.instant(step * 100)
                #expect(
                    stage.timeline.position(at: now)
                        <= stage.timeline.position(at: now + .seconds(1))
                )
            }
        }
    }

    private static func random(
        _ revision: Position,
        using generator: inout SeededGenerator
    ) -> PlaybackOperation.Intent {
        let time = Int64.random(in: 0...Timeline.itemTimes.upperBound, using: &generator)
        let token = UInt64.random(in: 0..<4, using: &generator)
        switch Int.random(in: 0..<11, using: &generator) {
        case 0: return .play(rate: nil, firstFrame: 40_000_000, isImmediate: token == 0)
        case 1: return .pause(itemTime: time, snaps: token > 1)
        case 2: return .seek(itemTime: time, firstFrame: 0, isImmediate: token == 0)
        case 3: return .rate(Int32.random(in: Timeline.rates, using: &generator))
        case 4: return .ready(revision: revision)
        case 5: return .suspend(PlaybackSuspension(token: token, reason: .stallRecovery))
        case 6: return .resume(token: token, proposing: token == 0 ? time : nil)
        case 7, 8: return .go(revision: revision)
        case 9: return .release(revision: revision)
        default: return .ended(revision: revision)
        }
    }
}
