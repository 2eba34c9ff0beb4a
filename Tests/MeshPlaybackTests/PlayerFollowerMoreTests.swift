import MeshPlayback
import MeshTimeline
import MeshWire
import PlaybackHarness
import Testing

@Suite("What else a player's follower does — 50 B5, B6") struct PlayerFollowerMoreTests {
    @Test("who comes later is where the others are within 1.5 s") func lateJoin() {
        var stage = Stage(2)
        stage.play(from: 1000)
        stage.run(.seconds(30))
        stage.change(1) { $0.load(Stage.film, now: $1) }
        stage.run(.milliseconds(1500))
        #expect(stage.skew < 4)
        // It is ready for what comes next, as the log has to know.
        #expect(stage.told(1).last == .ready(revision: stage.timeline.revision))
    }

    @Test("frames that are told early, each third and some more, move nobody") func earlyReports() {
        var traits = ModelPlayer.Traits()
        traits.isBeating = true
        for seed in 1...5 as ClosedRange<UInt64> {
            var stage = Stage([traits, traits, traits], seed: seed)
            stage.play(from: 1000)
            stage.run(.seconds(4))
            let before = stage.members.indices.map { stage.commands($0).count }
            stage.run(.seconds(60))
            #expect(stage.members.indices.map { stage.commands($0).count } == before, "\(seed)")
            #expect(stage.skew < 3, "\(seed)")
        }
    }

    @Test(
        "half a second of late reports moves nobody; three seconds of them are a player that is late",
        arguments: [(12, false), (75, true)]
    )
    func lateReports(count: Int64, isNudged: Bool) {
        var follower = PlayerFollower()
        var outputs: [PlayerFollower.Output] = []
        func at(_ milliseconds: Int64) -> Instant { .zero + .milliseconds(milliseconds) }
        var running = Timeline(item: Stage.film, revision: .zero, phase: .running)
        running.at = SessionInstant(nanoseconds: 0)
        follower.load(Stage.film)
        follower.clockChanged(ClockMap(generation: 1, origin: .zero, base: running.at), now: at(0))
        follower.handle(.loaded(duration: 0, frame: 40_000_000, isSeekable: true), at: at(0))
        follower.handle(.restarted, at: at(0))
        follower.follow(running, now: at(0))
        _ = follower.poll(now: at(40), into: &outputs)
        #expect(outputs.first == .command(.resume))
        outputs = []
        for frame in 2...300 as ClosedRange<Int64> {
            let now = at(frame * 40 + ((150..<150 + count).contains(frame) ? 8 : 0))
            follower.handle(.position(frame * 40_000_000), at: now)
            _ = follower.poll(now: now, into: &outputs)
        }
        #expect(outputs.first == (isNudged ? .command(.rate(1_008_000)) : nil))
    }

    @Test("what a start leaves behind is made good, once") func startsFinely() {
        var stage = Stage(2)
        // Where a frame begins.
        stage.prepare(at: 1001)
        stage.run(.milliseconds(300))
        // Too little to be called late.
        stage.go(after: .microseconds(-2200))
        stage.run(.seconds(4))
        #expect(stage.members.indices.allSatisfy { abs(stage.error($0) ?? 99) < 1 })
        let speeds = stage.members.indices.map { stage.commands($0).compactMap(\.speed).count }
        #expect(speeds == [2, 2])
        stage.run(.seconds(60))
        let later = stage.members.indices.map { stage.commands($0).compactMap(\.speed).count }
        #expect(later == speeds)
    }

    @Test("a player that takes long to seek asks for more time until it is there") func slowSeeks()
    {
        var slow = ModelPlayer.Traits()
        slow.restart = .milliseconds(700) ... .milliseconds(800)
        var stage = Stage([ModelPlayer.Traits(), slow])
        stage.play(from: 1000)
        stage.run(.seconds(5))
        #expect(stage.skew < 5)
        stage.change(1) { $0.load(Stage.film, now: $1) }
        stage.run(.seconds(4))
        #expect(stage.skew < 5)
    }

    @Test("a start that was heard of too late is made good") func lateGo() {
        for late in [5, 15, 40, 200] as [Int64] {
            var stage = Stage(2)
            stage.prepare(at: 20_000)
            stage.run(.milliseconds(300))
            stage.go(after: .milliseconds(-late))
            stage.run(.milliseconds(1200))
            #expect(stage.members.indices.allSatisfy { abs(stage.error($0) ?? 99) < 4 }, "\(late)")
        }
    }

    @Test("a rate changes at its instant, without a step") func rateChange() {
        var stage = Stage(2)
        stage.play(from: 1000)
        stage.run(.seconds(2))
        let start = stage.session + .milliseconds(80)
        stage.write {
            $0.itemTime = $0.position(at: start)
            $0.at = start
            $0.rate = 1_500_000
        }
        stage.run(.milliseconds(70))
        #expect(!stage.commands(0).contains(.rate(1_500_000)))
        stage.run(.milliseconds(10))
        #expect(stage.commands(0).last == .rate(1_500_000))
        stage.run(.seconds(3))
        #expect(stage.members.indices.allSatisfy { abs(stage.error($0) ?? 99) < 2 })
        #expect(stage.commands(0).filter(\.isSeek).count == 1)
    }

    @Test("a correction ends, also if a pause comes in between") func correctionEnds() {
        var stage = Stage(1)
        stage.play(from: 1000)
        stage.run(.seconds(2))
        stage.change(0) { member, now in
            member.clock?.base = Stage.clock.base + .milliseconds(15)
        }
        stage.run(.milliseconds(900))
        #expect(stage.commands(0).last?.speed ?? 0 > 1_000_000)
        stage.pause(by: 0)
        #expect(stage.commands(0).compactMap(\.speed).last == 1_000_000)
    }

    @Test("a clock that steps far moves the player at once, a small step by its rate")
    func clockSteps() {
        for (step, seeks) in [(900, 2), (60, 1)] as [(Int, Int)] {
            var stage = Stage(1)
            stage.play(from: 100_000)
            stage.run(.seconds(2))
            let base = Stage.clock.base + .milliseconds(step)
            stage.change(0) { member, _ in
                member.clock = ClockMap(generation: 2, origin: .zero, base: base)
            }
            stage.run(.milliseconds(3500))
            #expect(abs((stage.error(0) ?? 99) - Double(step)) < 4)
            #expect(stage.commands(0).filter(\.isSeek).count == seeks)
        }
    }

    @Test("what cannot be brought in step is shown so, and tried twice every few seconds")
    func outOfStep() {
        // A player that cannot run as fast as it is told.
        var weak = ModelPlayer.Traits()
        weak.drift = -400_000
        var stage = Stage([weak])
        stage.play(from: 1000)
        stage.run(.seconds(60))
        #expect(stage.told(0).contains(.outOfStep(true)))
        let seeks = stage.commands(0).filter(\.isSeek).count
        #expect(seeks > 8 && seeks < 26, "\(seeks)")
        stage.change(0) { member, _ in member.player.traits.drift = 0 }
        stage.run(.seconds(12))
        #expect(stage.told(0).last == .outOfStep(false))
    }

    @Test("another cut and a slow loudspeaker are counted in") func settings() {
        var stage = Stage(2)
        stage.members[1].follower.settings = PlayerFollower.Settings(
            outputLatency: .milliseconds(120),
            offset: .seconds(10)
        )
        stage.play(from: 20_000)
        stage.run(.seconds(2))
        #expect(abs((stage.error(1) ?? 0) - 120) < 3)
        #expect(abs(stage.error(0) ?? 99) < 3)
        stage.pause(by: 1)
        stage.run(.milliseconds(300))
        let places = stage.members.map { $0.follower.position ?? 0 }
        #expect(abs(places[0] - places[1]) < 40_000_000)
        #expect(stage.members[1].player.frame - stage.members[0].player.frame > 9_900_000_000)
    }

    @Test("alone it does what its user wants, also before the item is there") func alone() {
        var stage = Stage(1)
        stage.change(0) { member, now in
            member.load(Stage.film, now: now)
            member.follower.perform(
                .seek(itemTime: 5_000_000_000, firstFrame: 0, isImmediate: false),
                now: now
            )
            member.follower.perform(
                .play(rate: 2_000_000, firstFrame: 0, isImmediate: false),
                now: now
            )
        }
        #expect(stage.members[0].follower.position == 5_000_000_000)
        #expect(stage.commands(0).isEmpty)
        stage.run(.seconds(1))
        #expect(stage.members[0].player.isRunning)
        #expect((6_800_000_000...7_000_000_000).contains(stage.members[0].follower.position ?? 0))
        stage.change(0) { $0.follower.perform(.pause(itemTime: 0, snaps: true), now: $1) }
        #expect(stage.commands(0).last == .pause)
        #expect(stage.told(0).isEmpty)
    }

    @Test("who leaves the others goes on as before; a stall is told while it follows") func leaves()
    {
        var stage = Stage(1)
        stage.play(from: 1000)
        stage.run(.seconds(2))
        let count = stage.commands(0).count
        stage.change(0) { $0.player.freeze(for: .seconds(1), now: $1) }
        stage.run(.milliseconds(700))
        #expect(stage.told(0).last == .stalled(true))
        stage.leave(0)
        stage.run(.milliseconds(500))
        #expect(stage.told(0).last == .stalled(false))
        #expect(stage.commands(0).count == count)
        let told = stage.told(0).count
        stage.change(0) { $0.player.freeze(for: .seconds(3), now: $1) }
        stage.run(.seconds(4))
        #expect(stage.told(0).count == told)
        #expect(stage.members[0].player.isRunning)
        stage.follow(0)
        stage.run(.seconds(1))
        #expect(abs(stage.error(0) ?? 99) < 4)
    }

    @Test("a player that was lost comes back to where it belongs") func lost() {
        var stage = Stage(1)
        stage.play(from: 1000)
        stage.run(.seconds(2))
        stage.change(0) { member, now in
            member.follower.handle(.lost, at: now)
            member.player.load(now: now)
        }
        stage.run(.seconds(1))
        #expect(abs(stage.error(0) ?? 99) < 4)
    }
}
