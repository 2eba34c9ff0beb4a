import MeshPlayback
import MeshTimeline
import MeshWire
import Testing

/// The rules that a player keeps with the others, each by its number.
@Suite("Coordinator — 50 B4") struct CoordinatorTests {
    static let second: Int64 = 1_000_000_000

    @Test("B4.1: a command reaches those who have the same item on, and no others") func items() {
        var circle = Circle(3)
        circle.tell(2) { $0.change(to: Circle.other) }
        circle.run()
        #expect(circle[0].followed?.phase == .running)
        #expect(circle[1].followed == circle[0].followed)
        #expect(circle[2].followed?.item == Circle.other)
        #expect(circle[2].followed?.phase == .paused(snaps: true))
    }

    @Test("B4.1: whoever comes to an item takes over its time and rate") func takesOver() {
        var circle = Circle(2)
        circle.tell(1) { $0.change(to: Circle.other) }
        circle.play(0, rate: 2_000_000)
        circle.go()
        let proposal = Coordinator.Standing(itemTime: 77, rate: 500_000)
        circle.tell(1) { $0.change(to: Circle.film, standing: proposal) }
        #expect(circle[1].followed == circle.timeline)
        #expect(circle.timeline.rate == 2_000_000)
        #expect(circle.timeline.itemTime == 0)
    }

    @Test("B4.1: an item that nobody knew stands where its first player stands") func proposes() {
        var circle = Circle(1)
        circle.tell(0) { $0.change(to: Circle.other, standing: .init(itemTime: 9)) }
        #expect(circle[0].followed?.itemTime == 9)
        #expect(circle[0].followed?.phase == .paused(snaps: true))
    }

    @Test("B4.2: a newcomer follows the others, whatever its player did before") func lateJoin() {
        var circle = Circle(2, inside: 0..<1)
        circle.run()
        let before = circle.timeline
        circle.tell(1) { $0.change(to: Circle.film) }
        circle.join(1, standing: .init(itemTime: 40 * Self.second, rate: 500_000))
        #expect(circle.timeline == before)
        #expect(circle[1].followed == before)
    }

    @Test("B4.2: the first who comes brings what its player does") func firstContributes() {
        var circle = Circle(2, inside: 0..<0)
        circle.tell(0) { $0.change(to: Circle.film) }
        circle.play(0)
        #expect(circle[0].performed.count == 1, "before it joins it plays alone")
        circle.join(0, standing: .init(itemTime: 3 * Self.second, rate: 1_000_000))
        circle.go()
        #expect(circle.timeline.phase == .running)
        #expect(circle.timeline.itemTime == 3 * Self.second)
        #expect(circle[0].followed == circle.timeline)
    }

    @Test("what is wanted before the log is heard is wanted of all, in its order") func early() {
        var circle = Circle(2, inside: 0..<1)
        circle.tell(1) { coordinator in
            coordinator.connect()
            return coordinator.change(to: Circle.film)
        }
        circle.seek(1, to: 5)
        circle.play(1)
        #expect(circle[1].performed.isEmpty)
        #expect(circle.timeline.phase == .paused(snaps: true))
        circle.join(1)
        circle.go()
        #expect(circle.timeline.phase == .running)
        #expect(circle.timeline.itemTime == 5)
        #expect(circle[0].followed == circle[1].followed)
    }

    @Test("whoever leaves before the log is heard does alone what it wanted") func neverJoined() {
        var circle = Circle(1, inside: 0..<0)
        circle.tell(0) { coordinator in
            coordinator.connect()
            return coordinator.change(to: Circle.film)
        }
        circle.play(0)
        circle.tell(0) { $0.disconnect() }
        #expect(
            circle[0].performed == [.play(rate: nil, firstFrame: 0, isImmediate: false)]
        )
    }

    @Test("B4.4: a pause takes back a start that is being prepared") func cancelsStart() {
        var circle = Circle(2)
        circle.play(0)
        circle.pause(1)
        circle.go()
        #expect(circle.timeline.phase == .paused(snaps: false))
        #expect(circle[0].followed == circle.timeline)
    }

    @Test("B4.4: an immediate start waits for nobody") func immediate() {
        var circle = Circle(2)
        circle.milliseconds = 700
        circle.play(0, isImmediate: true)
        #expect(circle.timeline.phase == .preparing(due: circle.now))
    }

    @Test("B4.5: a seek lets nothing run that stood") func seek() {
        var circle = Circle(2)
        circle.seek(0, to: 8)
        #expect(circle[1].followed?.phase == .paused(snaps: true))
        #expect(circle[1].followed?.itemTime == 8)
    }

    @Test("B4.6: a pause snaps to its originator's frame only if that is wanted") func snaps() {
        for snaps in [true, false] {
            var circle = Circle(2)
            circle.run()
            circle.milliseconds = 2000
            circle.pause(1, snaps: snaps)
            #expect(circle[0].followed?.phase == .paused(snaps: snaps))
            #expect(circle[0].followed?.itemTime == 2 * Self.second)
        }
    }

    @Test("what runs changes its rate at one instant for all") func rate() {
        var circle = Circle(2)
        circle.run()
        circle.isSlow = true
        circle.play(1, rate: 2_000_000)
        circle.play(1, rate: 1_000_000)
        #expect(circle.pending.map(\.intent) == [.rate(2_000_000)])
    }

    @Test("a refused command leaves the player to what holds") func refused() {
        var circle = Circle(2)
        circle.run()
        let holds = circle.timeline
        var coordinator = circle[1].coordinator
        let pause = PlaybackOperation.Intent.pause(itemTime: 1, snaps: false)
        #expect(coordinator.ask(pause) == [.submit(pause)])
        #expect(coordinator.refused(pause) == [.follow(holds)])
    }

    @Test("nobody waits for a player that has nothing on, until it has something again")
    func vacancy() {
        var circle = Circle(2)
        circle.tell(1) { $0.change(to: nil) }
        #expect(circle[1].followed == nil)
        #expect(circle.state.seat(of: Circle.id(1))?.suspensions.isEmpty == false)
        circle.play(1)
        #expect(circle.timeline.phase == .paused(snaps: true))
        circle.tell(1) { $0.change(to: Circle.film) }
        #expect(circle.state.seat(of: Circle.id(1))?.suspensions.isEmpty == true)
        #expect(circle[1].followed == circle.timeline)
    }

    @Test("also one whose item is gone before the log says that it had it") func earlyVacancy()
        throws
    {
        var coordinator = Coordinator()
        coordinator.connect()
        var view = try #require(Circle(2)[1].coordinator.view)
        view.state.seats = []
        _ = coordinator.update(view)
        #expect(coordinator.change(to: nil).isEmpty, "nobody knows of it")
        #expect(!coordinator.change(to: Circle.film).isEmpty)
        let actions = coordinator.change(to: nil)
        #expect(
            actions.contains {
                guard case .submit(.suspend(let suspension)) = $0 else { return false }
                return suspension.reason == .coordinatedPlaybackNotPossible
            }
        )
    }

    @Test("B4.8: others wait for the lead's reasons, no longer than allowed, and for each once")
    func waiting() {
        var circle = Circle(3)
        let waits = [PlaybackRules.Wait(.playingInterstitial, milliseconds: 60_000)]
        circle.tell(1) { $0.wait(for: waits) }
        #expect(circle.state.rules.waits.isEmpty, "this one does not lead")
        circle.tell(0) { $0.wait(for: waits) }
        #expect(circle.state.rules.waits == waits)

        circle.run()
        circle.milliseconds = 1000
        _ = circle.begin(2, .stallRecovery)
        #expect(circle.timeline.phase == .running)
        let advertisement = circle.begin(1, .playingInterstitial)
        let due = circle.now + .seconds(60)
        let held = Timeline.Phase.held(by: Circle.id(1), reason: .playingInterstitial, due: due)
        #expect(circle[0].followed?.phase == held)
        #expect(circle[0].followed?.itemTime == Self.second)
        circle.release()
        circle.go()
        #expect(circle[0].followed?.phase == .running)
        _ = circle.begin(1, .playingInterstitial)
        circle.end(1, advertisement)
        #expect(circle[1].followed == nil, "another one is open")
    }
}
