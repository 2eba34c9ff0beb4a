import MeshPlayback
import MeshTimeline
import MeshWire
import PlaybackHarness
import Testing

@Suite("A player that follows a timeline — 50 B5, B6") struct PlayerFollowerTests {
    private static let normal = Timeline.normalRate

    @Test(
        "P1: a frozen player comes back by itself, and nobody else is told anything",
        arguments: [
            1200, 3000, 6000,
        ]
    )
    func frozen(_ milliseconds: Int64) {
        var stage = Stage(3)
        stage.play(from: 10_000)
        stage.run(.seconds(5))
        let others = stage.commands(1).count + stage.commands(2).count
        stage.change(0) { $0.player.freeze(for: .milliseconds(milliseconds), now: $1) }
        stage.run(.milliseconds(milliseconds))
        #expect(stage.told(0).last == .stalled(true))
        stage.run(.milliseconds(2500))
        #expect(stage.told(0).last == .stalled(false))
        #expect(stage.skew < 20)
        stage.run(.milliseconds(1500))
        #expect(stage.skew < 4)
        #expect(stage.commands(1).count + stage.commands(2).count == others)
        #expect(stage.commands(0).filter(\.isSeek).count == 2)
    }

    @Test("P2: all pause at once, and stand at the frame of who paused") func pauses() {
        var stage = Stage(3)
        for round in 0..<50 {
            stage.play(from: Int64(round) * 7_777)
            stage.run(.milliseconds(1000 + Int64(round) * 13))
            stage.pause(by: round % 3)
            #expect(stage.members.allSatisfy { !$0.player.isRunning })
            stage.run(.milliseconds(300))
            #expect(Set(stage.members.map(\.player.frame)).count == 1, "round \(round)")
            #expect(stage.told(0).last == .ready(revision: stage.timeline.revision))
        }
        // One to each start but the first, and one to each frame: who paused seeks too, to start like the others.
        #expect(stage.members.allSatisfy { $0.player.commands.count { $0.command.isSeek } == 99 })
    }

    @Test("P2: steps of one frame while all stand") func steps() {
        var stage = Stage(2)
        stage.prepare(at: 5000)
        stage.run(.milliseconds(100))
        for _ in 0..<50 {
            let frame = (stage.members[0].follower.position ?? 0) + 33_366_667
            stage.write(isNewFrame: true) {
                $0.phase = .paused(snaps: true)
                $0.itemTime = frame
            }
            stage.run(.milliseconds(60))
            #expect(stage.members.map(\.player.frame) == [frame, frame])
        }
    }

    @Test("P4: after the machine slept the player is where the others are") func sleep() {
        var stage = Stage(2)
        stage.play(from: 1000)
        stage.run(.seconds(3))
        stage.change(0) { $0.follower.sleep(now: $1) }
        #expect(!stage.members[0].player.isRunning)
        // Nobody waits for it, so it follows nothing meanwhile.
        stage.leave(0)
        stage.run(.seconds(20))
        #expect(!stage.members[0].player.isRunning)
        stage.change(0) { $0.follower.wake(now: $1) }
        stage.follow(0)
        stage.run(.seconds(1))
        #expect(stage.skew < 20)
        #expect(stage.commands(0).filter(\.isSeek).count == 2)
    }

    @Test("P7: another leader writes the same in other words, and no player hears of it")
    func leaderChange() {
        var stage = Stage(3)
        stage.play(from: 1000)
        stage.run(.seconds(3))
        let commands = stage.members.map(\.player.commands.count)
        let told = stage.members.map(\.told.count)
        for round in 0..<20 {
            stage.write(isNewFrame: true) { _ in }
            for member in 0..<3 {
                stage.change(member) { member, now in
                    // The new leader's clock goes on within a millisecond, and is slewed.
                    member.clock = ClockMap(
                        generation: 1,
                        origin: now,
                        base: Stage.clock.session(at: now) + .microseconds(round % 2 * 500),
                        slope: 50_000
                    )
                }
            }
            stage.run(.milliseconds(700))
        }
        #expect(stage.members.map(\.player.commands.count) == commands)
        #expect(stage.members.map(\.told.count) == told)
    }

    @Test("P9: of twenty seeks within 200 ms the last one wins") func seeks() {
        var stage = Stage(2)
        stage.play(from: 1000)
        stage.run(.seconds(1))
        for round in 1...20 {
            stage.prepare(at: Int64(round) * 30_000)
            stage.run(.milliseconds(10))
        }
        let ready = PlayerFollower.Output.ready(revision: stage.timeline.revision)
        #expect(!stage.told(0).contains(ready))
        stage.run(.milliseconds(50))
        #expect(stage.told(0).last == ready)
        #expect(stage.told(0).count == 2)
        stage.go()
        stage.run(.milliseconds(400))
        #expect(stage.skew < 1.5)
        #expect(abs(stage.error(0) ?? 99) < 2)
    }

    @Test("P12: copies of 24 and 30 frames a second, and sound alone, run together") func copies() {
        var film = ModelPlayer.Traits()
        film.frame = 41_666_667
        var sound = ModelPlayer.Traits()
        sound.frame = 0
        var stage = Stage([ModelPlayer.Traits(), film, sound])
        stage.play(from: 61_234)
        stage.run(.milliseconds(500))
        #expect(stage.skew < 5)
        stage.run(.seconds(10))
        #expect(stage.skew < 5)
        stage.pause(by: 0)
        stage.run(.milliseconds(300))
        for member in 0..<3 {
            #expect(stage.told(member).last == .ready(revision: stage.timeline.revision))
        }
    }

    @Test("P12: what is live is never sent anywhere") func live() {
        var live = ModelPlayer.Traits()
        live.isSeekable = false
        var stage = Stage([live, live])
        stage.play(from: 0)
        stage.run(.seconds(20))
        stage.pause(by: 0)
        stage.run(.seconds(1))
        stage.play(from: 99_000)
        stage.run(.seconds(5))
        #expect(stage.commands(0) == [.resume, .pause, .resume])
    }

    @Test("P12: a shorter copy ends, says so once, and stands") func shorter() {
        var short = ModelPlayer.Traits()
        short.duration = 60_000_000_000
        var stage = Stage([short, ModelPlayer.Traits()])
        stage.play(from: 58_000)
        stage.run(.seconds(10))
        let ended = PlayerFollower.Output.ended(revision: stage.timeline.revision)
        #expect(stage.told(0).filter { $0 == ended }.count == 1)
        #expect(stage.told(0).last == ended)
        #expect(!stage.members[0].player.isRunning)
        // Who comes with it now says the same, and does nothing else.
        stage.change(0) { $0.load(Stage.film, now: $1) }
        stage.run(.seconds(1))
        #expect(stage.told(0).last == ended)
        stage.prepare(at: 5000)
        stage.run(.milliseconds(100))
        #expect(stage.members.map(\.player.frame) == [5_005_000_050, 5_005_000_050])
    }

    @Test("P15: nothing comes of reports that were read late or say nothing new") func stale() {
        var follower = PlayerFollower()
        var outputs: [PlayerFollower.Output] = []
        func at(_ milliseconds: Int64) -> Instant { .zero + .milliseconds(milliseconds) }
        let clock = ClockMap(generation: 1, origin: .zero, base: SessionInstant(nanoseconds: 0))
        var running = Timeline(item: Stage.film, revision: .zero, phase: .running)
        running.at = SessionInstant(nanoseconds: 1_000_000_000)
        follower.load(Stage.film)
        follower.clockChanged(clock, now: at(0))
        follower.follow(running, now: at(0))
        follower.handle(.loaded(duration: 0, frame: 40_000_000, isSeekable: true), at: at(10))
        follower.handle(.restarted, at: at(10))
        var next = follower.poll(now: at(10), into: &outputs)
        while let due = next, due < at(1100) { next = follower.poll(now: due, into: &outputs) }
        #expect(outputs.first == .command(.resume))
        let early = outputs
        // The loop stood still for half a second, and reads at once what came meanwhile.
        for frame in 1...15 {
            follower.handle(.position(Int64(frame) * 40_000_000), at: at(1700))
            _ = follower.poll(now: at(1700), into: &outputs)
        }
        #expect(outputs == early)
        // The player says the same again and again, which is no sign of life.
        for time in stride(from: 1710, to: 1990, by: 20) as StrideTo<Int64> {
            follower.handle(.position(600_000_000), at: at(time))
            _ = follower.poll(now: at(time), into: &outputs)
        }
        #expect(outputs == early)
    }

    @Test("P15: a sixteenth and sixteen times the speed", arguments: [62_500, 16_000_000])
    func extremes(_ rate: Int32) {
        var stage = Stage(2)
        stage.play(from: 1000, rate: rate)
        stage.run(.seconds(20))
        #expect(stage.skew < 5)
        #expect(stage.commands(0).filter(\.isSeek).count == 1)
        #expect(stage.commands(0).first == .rate(rate))
        stage.write { $0.rate = rate / 2 * 2 }
        stage.pause(by: 0)
        stage.run(.milliseconds(300))
        #expect(Set(stage.members.map(\.player.frame)).count == 1)
    }

    @Test("P19: players start together and stay so, though their sound drifts") func steady() {
        var slow = ModelPlayer.Traits()
        slow.drift = -60
        var fast = slow
        fast.drift = 40
        var stage = Stage([slow, fast, ModelPlayer.Traits()])
        stage.play(from: 10_000)
        stage.run(.milliseconds(300))
        #expect(stage.skew < 1.5)
        var worst = 0.0
        stage.run(.seconds(600)) { worst = max(worst, $0.skew) }
        #expect(worst < 8)
        for member in 0..<3 {
            // 36 ms in ten minutes at most, made good a few at a time, always the same way.
            let rates = stage.commands(member).compactMap(\.speed).filter { $0 != Self.normal }
            #expect(rates.count <= 20, "\(rates)")
            #expect(Set(rates.map { $0 > Self.normal }).count <= 1)
            #expect(stage.commands(member).filter(\.isSeek).count == 1)
        }
    }
}
