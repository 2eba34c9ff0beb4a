import MeshPlayback
import MeshTimeline
import MeshWire
import Testing

/// What a program's own player is told.
@Suite("Commands for a player of the program's own — 50 B4.3, 4.5, 4.9") struct CommandIssuerTests {
    typealias Kind = CoordinatorCommand.Kind

    static let film = Circle.film
    static let (me, peer) = (Circle.id(0), Circle.id(1))
    /// The session's clock shows a second less than the node's own.
    static let clock = ClockMap(
        generation: 1,
        origin: at(1000),
        base: SessionInstant(nanoseconds: 0)
    )

    static func at(_ milliseconds: Int64) -> Instant {
        Instant(nanoseconds: milliseconds * 1_000_000)
    }

    static func session(_ milliseconds: Int64) -> SessionInstant {
        SessionInstant(nanoseconds: milliseconds * 1_000_000)
    }

    static func timeline(_ phase: Timeline.Phase, _ itemTime: Int64, at: Int64 = 0) -> Timeline {
        Timeline(
            item: film,
            revision: Position(epoch: .zero, index: UInt64(itemTime)),
            phase: phase,
            itemTime: itemTime,
            at: session(at),
            originator: peer
        )
    }

    /// A player that has the film on and follows the others since `timeline`.
    static func issuer(after timeline: Timeline? = nil) -> CommandIssuer {
        var issuer = CommandIssuer()
        issuer.change(to: film, standing: .init(), now: at(0))
        if let timeline { _ = issuer.follow(timeline, clock: clock, participant: me) }
        return issuer
    }

    /// What follows what, and the commands for it.
    struct Row: CustomTestStringConvertible, Sendable {
        var from: Timeline?
        var to: Timeline
        var kinds: [Kind]
        var because: String
        var testDescription: String { because }
    }

    static let paused = timeline(.paused(snaps: true), 5)
    static let running = timeline(.running, 5, at: 2000)
    static let preparing = timeline(.preparing(due: session(9000)), 5)
    static let rows = [
        Row(
            from: nil,
            to: running,
            kinds: [.play(rate: 1_000_000, itemTime: 5, at: at(3000))],
            because: "a newcomer runs with the others, by its own clock"
        ),
        Row(
            from: nil,
            to: paused,
            kinds: [.pause(anticipating: nil), .seek(itemTime: 5, anticipating: nil, due: nil)],
            because: "a newcomer stands where the others stand"
        ),
        Row(
            from: paused,
            to: preparing,
            kinds: [.buffer(rate: 1_000_000, due: at(10_000))],
            because: "a start is prepared by loading"
        ),
        Row(
            from: preparing,
            to: running,
            kinds: [.play(rate: 1_000_000, itemTime: 5, at: at(3000))],
            because: "what is prepared starts"
        ),
        Row(
            from: running,
            to: timeline(.running, 5, at: 2500),
            kinds: [.play(rate: 1_000_000, itemTime: 5, at: at(3500))],
            because: "another anchor alone is told too"
        ),
        Row(
            from: running,
            to: timeline(.preparing(due: session(9000)), 800),
            kinds: [
                .pause(anticipating: 1_000_000),
                .seek(itemTime: 800, anticipating: 1_000_000, due: at(10_000)),
            ],
            because: "a seek is pause, seek, and wait for the next start"
        ),
        Row(
            from: running,
            to: timeline(.paused(snaps: false), 70),
            kinds: [.pause(anticipating: nil)],
            because: "without snapping each stops at its own frame"
        ),
        Row(
            from: running,
            to: timeline(.paused(snaps: true), 70),
            kinds: [.pause(anticipating: nil), .seek(itemTime: 70, anticipating: nil, due: nil)],
            because: "with snapping all stop at one frame"
        ),
        Row(
            from: timeline(.paused(snaps: false), 70),
            to: timeline(.preparing(due: session(9000)), 70),
            kinds: [.seek(itemTime: 70, anticipating: 1_000_000, due: at(10_000))],
            because: "who stopped at its own frame starts from the common one"
        ),
        Row(
            from: running,
            to: timeline(.held(by: peer, reason: .stallRecovery, due: session(9000)), 70),
            kinds: [
                .pause(anticipating: 1_000_000),
                .seek(itemTime: 70, anticipating: 1_000_000, due: at(10_000)),
            ],
            because: "who waits for another loads meanwhile"
        ),
        Row(from: paused, to: paused, kinds: [], because: "what is done already is not told again"),
        Row(
            from: running,
            to: timeline(.ended, 99),
            kinds: [.pause(anticipating: nil)],
            because: "at the end everybody stops"
        ),
    ]

    @Test("each change of the timeline gives these commands", arguments: rows) func row(_ row: Row)
    {
        var issuer = Self.issuer(after: row.from)
        let issue = issuer.follow(row.to, clock: Self.clock, participant: Self.me)
        #expect(issue.commands.map(\.kind) == row.kinds)
        #expect(issue.commands.allSatisfy { $0.item == Self.film })
    }

    @Test("the player is ready for a frame that all shall show, and for no other") func ready() {
        var issuer = Self.issuer(after: Self.running)
        func ready(_ timeline: Timeline) -> Position? {
            issuer.follow(timeline, clock: Self.clock, participant: Self.me).ready
        }
        #expect(ready(Self.timeline(.paused(snaps: false), 70)) == nil)
        #expect(ready(Self.timeline(.preparing(due: Self.session(1)), 70))?.index == 70)
        #expect(ready(Self.timeline(.paused(snaps: true), 71))?.index == 71)
        #expect(ready(Self.running) == nil)
    }

    @Test("B4.9: nobody is named for what a player comes to, and for its own program's wishes")
    func originator() {
        var issuer = Self.issuer()
        func names(_ timeline: Timeline) -> Set<ParticipantID?> {
            let issue = issuer.follow(timeline, clock: Self.clock, participant: Self.me)
            return Set(issue.commands.map(\.originator))
        }
        #expect(names(Self.paused) == [nil])
        #expect(names(Self.running) == [Self.peer])
        var mine = Self.timeline(.paused(snaps: true), 9)
        mine.originator = Self.me
        #expect(names(mine) == [nil])
        _ = issuer.follow(nil, clock: Self.clock, participant: Self.me)
        #expect(names(Self.running) == [nil])
    }

    @Test("a player that goes its own way is told what its program wants") func alone() {
        var issuer = Self.issuer()
        func told(_ intent: PlaybackOperation.Intent, _ milliseconds: Int64) -> [Kind] {
            issuer.perform(intent, now: Self.at(milliseconds)).commands.map(\.kind)
        }
        let play = PlaybackOperation.Intent.play(
            rate: 2_000_000,
            firstFrame: 0,
            isImmediate: false
        )
        #expect(told(.rate(500_000), 0).isEmpty, "what stands has no rate to change")
        #expect(told(play, 1000) == [.play(rate: 2_000_000, itemTime: 0, at: Self.at(1000))])
        #expect(issuer.standing(now: Self.at(1500)).itemTime == 1_000_000_000)
        #expect(
            told(.seek(itemTime: 7, firstFrame: 0, isImmediate: false), 2000) == [
                .seek(itemTime: 7, anticipating: 2_000_000, due: nil),
                .play(rate: 2_000_000, itemTime: 7, at: Self.at(2000)),
            ]
        )
        #expect(told(.pause(itemTime: 0, snaps: false), 2500) == [.pause(anticipating: nil)])
        #expect(issuer.standing(now: Self.at(9000)) == .init(itemTime: 1_000_000_007))
    }
}
