import MeshPlayback
import MeshTimeline
import MeshWire
import Testing

/// What the leader writes, and when.
@Suite("The leader's part in a start — 50 B3, B4.8") struct ConductorTests {
    static let item = ItemID("film")!
    static let people = [UInt8(1), 2, 3].map { ParticipantID(Array(repeating: $0, count: 16))! }

    static func revision(_ index: UInt64) -> Position {
        Position(epoch: Epoch(counter: 1, proposer: 0), index: index)
    }

    static func instant(_ milliseconds: Int64) -> SessionInstant {
        SessionInstant(nanoseconds: milliseconds * 1_000_000)
    }

    var state: PlaybackState = {
        var state = PlaybackState()
        state.current = item
        state.timelines = [
            Timeline(item: item, revision: revision(7), phase: .preparing(due: instant(2000)))
        ]
        state.seats = people.map {
            PlaybackSeat(participant: $0, item: item, since: revision(7), ready: revision(7))
        }
        return state
    }()
    var conductor = Conductor()

    private mutating func poll(
        at milliseconds: Int64,
        present: [ParticipantID] = people
    ) -> (operations: [PlaybackOperation], deadline: SessionInstant?) {
        var deadline: SessionInstant?
        let operations = conductor.poll(
            state,
            present: present,
            now: Self.instant(milliseconds),
            lead: .milliseconds(30),
            deadline: &deadline
        )
        return (operations, deadline)
    }

    @Test("what all are ready for starts at once, a little ahead, and is written once") func go() {
        var test = self
        let go = PlaybackOperation(
            at: Self.instant(130),
            basedOn: Self.revision(7),
            .go(revision: Self.revision(7))
        )
        let first = test.poll(at: 100)
        #expect(first.operations == [go])
        #expect(first.deadline == Self.instant(600))
        #expect(test.poll(at: 101).operations.isEmpty)
        #expect(test.poll(at: 600).operations.count == 1, "it was lost")
    }

    @Test("who loads is waited for until it is due; who is away, elsewhere or suspended is not")
    func waits() {
        var test = self
        test.state.seats[1].ready = .zero
        #expect(test.poll(at: 100) == ([], Self.instant(2000)))
        #expect(test.poll(at: 2000).operations.count == 1)

        test.conductor = Conductor()
        #expect(
            test.poll(at: 100, present: [Self.people[0], Self.people[2]]).operations.count == 1
        )
        test.conductor = Conductor()
        test.state.seats[1].suspensions = [PlaybackSuspension(token: 1, reason: .stallRecovery)]
        #expect(test.poll(at: 100).operations.count == 1)
        test.conductor = Conductor()
        #expect(test.poll(at: 100, present: []) == ([], nil))
    }

    @Test("a hold ends when it is due, or when its holder is gone, and the start follows")
    func hold() {
        var test = self
        test.state.timelines[0].phase = .held(
            by: Self.people[1],
            reason: .stallRecovery,
            due: Self.instant(900)
        )
        #expect(test.poll(at: 100) == ([], Self.instant(900)))
        let release = PlaybackOperation.Intent.release(revision: Self.revision(7))
        #expect(test.poll(at: 100, present: [Self.people[0]]).operations.map(\.intent) == [release])
        test.state.timelines[0].phase = .preparing(due: Self.instant(2000))
        #expect(test.poll(at: 101).operations.count == 1, "the same revision, another duty")
    }
}

private func == (
    left: (operations: [PlaybackOperation], deadline: SessionInstant?),
    right: ([PlaybackOperation], SessionInstant?)
) -> Bool {
    left.operations == right.0 && left.deadline == right.1
}
