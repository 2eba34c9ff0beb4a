import HuddleConsole
import HuddleMedia
import MeshPlayback
import MeshTimeline
import MeshWire
import Testing

@testable import HuddleCommand

@Suite("What people type and read at 'huddle watch'", .sideBySide)
struct WatchWordsTests {
    @Test(
        "a program's lines",
        arguments: [
            ("play", MediaRequest.play), ("pause", .pause), ("next", .next), ("quit", .quit),
            ("seek 12.5", .seek(12_500_000_000)), ("rate 1.5", .rate(1_500_000)),
        ]
    )
    func lines(line: String, request: MediaRequest) {
        #expect(WatchWish(line: line) == .request(request))
    }

    @Test(
        "what is no wish is none",
        arguments: [
            "", "plays", "play 3", "play now", "seek", "seek -1", "seek nan", "seek 1e300",
            "seek inf",
            "rate 0", "rate 17", "rate nan", "seek 1 2", "quit now",
        ]
    )
    func nonsense(line: String) {
        #expect(WatchWish(line: line) == nil)
    }

    @Test("keys of a terminal mean what they mean in the player, however they are cut")
    func keys() {
        var keys = TerminalKeys()
        #expect(keys.read(Array(" q".utf8)) == [.request(.playPause), .request(.quit)])
        #expect(keys.read([0x1b]) == [])
        #expect(keys.read(Array("[".utf8)) == [])
        #expect(
            keys.read(Array("C\u{1b}OA~x".utf8)) == [
                .request(.skip(5_000_000_000)), .request(.skip(60_000_000_000)),
            ]
        )
        #expect(keys.read([0x1b]) + keys.read([0x20]) == [.request(.playPause)])
        #expect(keys.read([0xff, 0x7f]) == [.request(.rate(1_000_000))])
        #expect(keys.read(Array("\nq éé\u{7f}\u{1b}[C\n".utf8)).last == .chat("q é"))
        #expect((keys.read(Array("\nq".utf8)) + keys.read([0x1b])).last == .draft(nil))
    }

    @Test("what a key asks for, where something runs and where it stands")
    func requests() {
        func requests(_ key: PlayerKey, at rate: Int32 = 1_000_000) -> [MediaRequest?] {
            [true, false].map { key.request(isRunning: $0, rate: rate, frame: 40_000_000) }
        }
        #expect(requests(.step(frames: -2)) == [.pause, .skip(-80_000_000)])
        #expect(requests(.multiplySpeed(1.1), at: 909_091) == [.rate(1_000_000), .rate(1_000_000)])
        #expect(requests(.multiplySpeed(0.5), at: 100_000) == [.rate(62_500), .rate(62_500)])
        #expect(requests(.pauseAlone) == [nil, nil])
    }

    @Test("who moves fast moves the others twice a second, and the last place counts")
    func scrubbing() {
        var seeks = SeekThrottle()
        var taken: [Int64] = []
        var now = Instant.zero
        for place in 1...100 {
            seeks.want(Int64(place))
            if let itemTime = seeks.take(now: now) { taken.append(itemTime) }
            now = now + .milliseconds(100)
        }
        #expect(taken.count == 20)
        if let deadline = seeks.deadline, let last = seeks.take(now: deadline) {
            taken.append(last)
        }
        #expect(taken.last == 100)
        #expect(seeks.deadline == nil)
        #expect(seeks.take(now: now + .seconds(9)) == nil)
        // Who presses twice goes twice as far, though the players are not there yet.
        #expect(seeks.place(now: now) == 100)
        #expect(seeks.place(now: now + .seconds(1)) == nil)
    }

    @Test("the others hear of an error that changed, and seldom")
    func errors() {
        var errors = ReportedErrors()
        var told: [[UInt8]] = []
        for second in 0..<60 {
            let now = Instant.zero + .seconds(second)
            // Nothing at first, then much, then as good as nothing.
            let error = second < 5 ? nil : Duration.microseconds(second < 30 ? second * 2000 : 100)
            if let news = errors.news(of: error, now: now) { told.append(news) }
        }
        #expect(told.count == 6)
        #expect(told.last == Array("100000".utf8))
        errors.hear([(Self.ada, told[0]), (Self.ben, Array("nan".utf8))])
        #expect(errors.others == [Self.ada: .milliseconds(10)])
        errors.hear([])
        #expect(errors.others.isEmpty)
    }

    @Test("what never came is a figure too") func endless() {
        #expect([Double.infinity, 1.25].map { decimals($0, 1) } == ["inf", "1.3"])
    }

    @Test("positions and speeds as players show them")
    func figures() {
        #expect(clock(0) == "0:00")
        #expect(clock(125_900_000_000) == "2:05")
        #expect(clock(3_725_000_000_000) == "1:02:05")
        #expect(speed(1_500_000) == "1.5×")
        #expect(speed(1_250_000) == "1.25×")
    }

    // MARK: News

    private static let (ada, ben) = (
        ParticipantID(words: (0, 1)), ParticipantID(words: (0, 2))
    )
    private static let film = ItemID("film")

    private func view(_ change: (inout Timeline) -> Void = { _ in }) throws -> PlaybackView {
        let film = try #require(Self.film)
        var timeline = Timeline(item: film, revision: .zero)
        change(&timeline)
        var view = PlaybackView(participant: Self.ada, present: [Self.ada, Self.ben])
        view.state.timelines = [timeline]
        view.state.current = film
        view.state.seats = [Self.ada, Self.ben].map {
            PlaybackSeat(participant: $0, item: film, since: .zero)
        }
        return view
    }

    @Test("what another did is told, and so is what oneself did")
    func news() throws {
        var news = WatchNews()
        news.names = [Self.ben: "ben"]
        let paused = try view()
        let running = try view {
            $0.phase = .running
            $0.originator = Self.ben
        }
        #expect(news.lines(from: nil, to: running) == [])
        #expect(news.lines(from: paused, to: running) == ["ben started playback"])
        #expect(news.lines(from: running, to: running) == [])
        #expect(
            news.lines(
                from: paused,
                to: try view {
                    $0.phase = .running
                    $0.originator = Self.ada
                }
            ) == ["you started playback"]
        )
        #expect(
            news.lines(
                from: running,
                to: try view {
                    $0.phase = .running
                    $0.originator = Self.ben
                    $0.rate = 1_500_000
                }
            ) == ["ben set the speed to 1.5×"]
        )
    }

    @Test("another film is told by its title alone")
    func films() throws {
        var news = WatchNews()
        let old = try view()
        var new = try view {
            $0.phase = .running
            $0.originator = Self.ben
        }
        new.state.currentEntry = 2
        #expect(news.lines(from: old, to: new) == [])
    }

    @Test("another copy is told once, with both lengths")
    func copies() throws {
        var news = WatchNews()
        news.names = [Self.ben: "ben"]
        var view = try view()
        view.state.seats[0].card.duration = 60_000_000_000
        view.state.seats[1].card.duration = 90_000_000_000
        let lines = news.lines(from: nil, to: view)
        #expect(lines.count == 1)
        #expect(lines.first?.contains("1:30") == true && lines.first?.contains("1:00") == true)
        #expect(news.lines(from: view, to: view) == [])
    }
}
