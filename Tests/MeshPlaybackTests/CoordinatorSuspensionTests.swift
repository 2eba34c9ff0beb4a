import MeshPlayback
import MeshTimeline
import MeshWire
import Testing

/// The algebra of suspensions.
@Suite("Suspensions — 50 B4.7, P11") struct CoordinatorSuspensionTests {
    static let play = PlaybackOperation.Intent.play(rate: nil, firstFrame: 0, isImmediate: false)

    @Test("while one is open nothing comes in and nothing goes out; its end brings the player back")
    func one() {
        var circle = Circle(2)
        let token = circle.begin(1, .userActionRequired)
        #expect(circle[1].followed == nil)
        circle.play(1)
        #expect(circle[1].performed == [Self.play])
        #expect(circle.timeline.phase == .paused(snaps: true))
        circle.run(0)
        #expect(circle[1].followed == nil)
        circle.end(1, token)
        #expect(circle[1].followed == circle.timeline)
        #expect(circle[1].performed == [Self.play], "what was done alone stays alone")
        circle.end(1, token)
        #expect(circle.refused.isEmpty)
    }

    @Test("the last of several brings it back, in whatever order they end") func nested() {
        for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
            var circle = Circle(2)
            let tokens = [SuspensionReason.stallRecovery, .playingInterstitial, .stallRecovery]
                .map { circle.begin(1, $0) }
            for (step, index) in order.enumerated() {
                #expect(circle[1].followed == nil)
                #expect(circle.state.seat(of: Circle.id(1))?.suspensions.count == 3 - step)
                circle.end(1, tokens[index])
            }
            #expect(circle[1].followed == circle.timeline)
        }
    }

    @Test("a proposal waits for the end of the last one, and the latest counts") func proposals() {
        var circle = Circle(2)
        let tokens = (0..<3).map { _ in circle.begin(1, .userIsChangingCurrentTime) }
        circle.end(1, tokens[0], proposing: 100)
        #expect(circle.timeline.itemTime == 0)
        circle.end(1, tokens[1], proposing: 200)
        #expect(circle.timeline.itemTime == 0)
        circle.end(1, tokens[2])
        #expect(circle.timeline.itemTime == 200)
        #expect(circle[0].followed == circle.timeline)
        #expect(circle[1].followed == circle.timeline)
    }

    /// What the others may do while a proposal waits, and whether it still counts.
    static let meanwhile: [(name: String, change: @Sendable (inout Circle) -> Void, counts: Bool)] =
        [
            ("nothing", { _ in }, true),
            ("seek", { $0.seek(0, to: 7) }, false),
            ("pause", { $0.pause(0) }, false),
            ("others stall", { _ = $0.begin(0, .stallRecovery) }, true),
            ("others wait", { _ = $0.begin(0, .playingInterstitial) }, true),
        ]

    @Test("what the others do overrides a proposal, what they wait for does not")
    func overridden() {
        for (name, change, counts) in Self.meanwhile {
            var circle = Circle(3)
            circle.tell(0) { $0.wait(for: [.init(.playingInterstitial, milliseconds: 9000)]) }
            circle.run()
            circle.milliseconds = 50
            let tokens = (0..<2).map { _ in circle.begin(1, .userIsChangingCurrentTime) }
            circle.end(1, tokens[0], proposing: 1234)
            change(&circle)
            circle.end(1, tokens[1])
            #expect((circle.timeline.itemTime == 1234) == counts, "\(name)")
            #expect(circle[1].followed == circle.timeline, "\(name)")
        }
    }

    @Test("until its proposal is heard a player does not run back to where the others are")
    func returning() {
        var circle = Circle(2)
        circle.run()
        let token = circle.begin(1, .userIsChangingCurrentTime)
        circle.isSlow = true
        circle.end(1, token, proposing: 55)
        #expect(circle[1].followed == nil)
        circle.settle()
        #expect(circle[1].followed?.itemTime == 55)
    }

    @Test("who may not move the others comes back all the same") func refused() {
        var circle = Circle(2)
        let token = circle.begin(1, .userIsChangingCurrentTime)
        var coordinator = circle[1].coordinator
        let proposal = PlaybackOperation.Intent.resume(token: token, proposing: 5)
        #expect(coordinator.end(token, proposing: 5) == [.submit(proposal)])
        #expect(
            coordinator.refused(proposal) == [
                .submit(.resume(token: token, proposing: nil)), .follow(circle.timeline),
            ]
        )
    }

    @Test("one that was open before is told to the session as the participant comes") func early() {
        var circle = Circle(2, inside: 0..<1)
        let token = circle.begin(1, .audioSessionInterrupted)
        circle.tell(1) { $0.change(to: Circle.film) }
        circle.join(1)
        #expect(
            circle.state.seat(of: Circle.id(1))?.suspensions.map(\.reason)
                == [.audioSessionInterrupted]
        )
        #expect(circle[1].followed == nil)
        circle.end(1, token)
        #expect(circle[1].followed == circle.timeline)
    }

    @Test("without a session a proposal moves the player alone") func alone() {
        var coordinator = Coordinator()
        _ = coordinator.change(to: Circle.film)
        let (first, _) = coordinator.begin(.userIsChangingCurrentTime)
        let (second, _) = coordinator.begin(.stallRecovery)
        #expect(coordinator.end(first, proposing: 9).isEmpty)
        #expect(
            coordinator.end(second)
                == [.perform(.seek(itemTime: 9, firstFrame: 0, isImmediate: false))]
        )
    }

    @Test("whatever is suspended and ended, all who are back show the same") func property() {
        for seed in UInt64(1)...200 {
            var generator = SeededGenerator(seed: seed)
            var circle = Circle(3)
            var open: [[UInt64]] = [[], [], []]
            for _ in 0..<60 {
                circle.milliseconds += 100
                let member = Int.random(in: 0..<3, using: &generator)
                let itemTime = Int64.random(in: 0..<1000, using: &generator)
                switch Int.random(in: 0..<8, using: &generator) {
                case 0, 1: open[member].append(circle.begin(member, .stallRecovery))
                case 2, 3:
                    if let token = open[member].popLast() {
                        circle.end(member, token, proposing: itemTime % 2 == 0 ? itemTime : nil)
                    }
                case 4: circle.play(member)
                case 5: circle.pause(member)
                case 6: circle.seek(member, to: itemTime)
                default: circle.go()
                }
                for (index, tokens) in open.enumerated() {
                    let expected = tokens.isEmpty ? circle.timeline : nil
                    #expect(circle[index].followed == expected, "seed \(seed)")
                }
            }
        }
    }
}
