import Huddle
import HuddleClient
import HuddleMedia
import MeshWire
import Testing

@Suite("mpv's JSON lines — 50-journal-and-playback B7, P6") struct MPVConnectionTests {
    private static let now = Instant(nanoseconds: 1_000_000_000)

    /// What mpv 0.35.1 wrote while a file was loaded, sought in and played to its end.
    private static let recording = #"""
        {"data":"mpv 0.35.1","request_id":1,"error":"success"}
        {"event":"property-change","id":1,"name":"pause","data":true}
        {"event":"property-change","id":2,"name":"time-pos"}
        {"data":{"playlist_entry_id":1},"request_id":2,"error":"success"}
        {"event":"start-file","playlist_entry_id":1}
        {"event":"file-loaded"}
        {"event":"property-change","id":2,"name":"time-pos","data":0.021000}
        {"event":"playback-restart"}
        {"data":null,"request_id":3,"error":"success"}
        {"event":"client-message","args":["huddle","play-pause"]}
        {"request_id":4,"error":"property unavailable"}
        {"event":"property-change","id":3,"name":"eof-reached","data":true}

        """#

    private static let recorded: [MPVConnection.Message] = [
        .reply(1, "mpv 0.35.1"), .change("pause", true), .change("time-pos", nil),
        .reply(2, ["playlist_entry_id": 1]),
        .event("start-file", ["event": "start-file", "playlist_entry_id": 1]),
        .event("file-loaded", ["event": "file-loaded"]), .change("time-pos", 0.021),
        .event("playback-restart", ["event": "playback-restart"]), .reply(3, nil),
        .event(
            "client-message",
            ["args": ["huddle", "play-pause"], "event": "client-message"]
        ),
        .refusal(4, "property unavailable"), .change("eof-reached", true),
    ]

    @Test("the messages are the same however the bytes are cut", arguments: 0..<50 as Range<UInt64>)
    func cuts(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        var connection = MPVConnection()
        var rest = Array(Self.recording.utf8)[...]
        var messages: [MPVConnection.Message] = []
        while !rest.isEmpty {
            let count = Int.random(in: 1...(seed % 2 == 0 ? 5 : 200), using: &generator)
            messages += connection.receive(Array(rest.prefix(count)), now: Self.now)
            rest = rest.dropFirst(count)
        }
        #expect(messages == Self.recorded)
        #expect(connection.skipped == 0)
    }

    @Test("events that were queued before a reply come before it") func order() {
        var connection = MPVConnection()
        let lines = #"""
            {"event":"seek"}
            {"event":"playback-restart"}
            {"request_id":1,"error":"success"}

            """#
        let messages = connection.receive(Array(lines.utf8), now: Self.now)
        #expect(messages.count == 3)
        #expect(messages.last == .reply(1, nil))
    }

    @Test("bytes that are no UTF-8 and halves of surrogates are replaced, and the line is read")
    func text() {
        var connection = MPVConnection()
        var line = Array(#"{"data":"caf"#.utf8) + [0xe9]
        line += Array("\",\"request_id\":1,\"error\":\"success\"}\n".utf8)
        #expect(connection.receive(line, now: Self.now) == [.reply(1, "caf\u{fffd}")])
        let half = #"{"data":"a\udce9b","request_id":2,"error":"success"}"# + "\n"
        #expect(
            connection.receive(Array(half.utf8), now: Self.now) == [.reply(2, "a\u{fffd}b")]
        )
        let pair = #"{"data":"\ud83c\udfac","request_id":3,"error":"success"}"# + "\n"
        #expect(connection.receive(Array(pair.utf8), now: Self.now) == [.reply(3, "\u{1f3ac}")])
        #expect(connection.skipped == 0)
    }

    @Test("a request is one line of plain UTF-8, whatever the file is called") func request() {
        var connection = MPVConnection()
        let (number, line) = connection.request(["loadfile", "/a\n\"b\" \u{1f3ac}.mkv"])
        #expect(number == 1)
        #expect(
            String(decoding: line, as: UTF8.self)
                == "{\"command\":[\"loadfile\",\"/a\\n\\\"b\\\" \u{1f3ac}.mkv\"],\"request_id\":1}"
        )
        #expect(connection.request(["stop"]).number == 2)
    }

    @Test("a line above 1 MiB is skipped, at no more than that in memory, and the next one is read")
    func longLine() {
        var connection = MPVConnection()
        let piece = [UInt8](repeating: UInt8(ascii: "x"), count: 1 << 16)
        for _ in 0..<40 { #expect(connection.receive(piece, now: Self.now).isEmpty) }
        #expect(
            connection.receive(Array("\n{\"event\":\"idle\"}\n".utf8), now: Self.now)
                == [.event("idle", ["event": "idle"])]
        )
        #expect(connection.skipped == 1)
    }

    @Test("what is no JSON is counted and changes nothing") func garbage() {
        var connection = MPVConnection()
        let lines =
            "nan\n{\"event\":\n\n[1]\n{\"data\":nan,\"request_id\":1,\"error\":\"success\"}\n"
        #expect(connection.receive(Array(lines.utf8), now: Self.now).isEmpty)
        #expect(connection.skipped == 3)
    }

    // MARK: What we set ourselves

    private func change(_ property: String, _ value: String) -> [UInt8] {
        Array(
            "{\"event\":\"property-change\",\"id\":1,\"name\":\"\(property)\",\"data\":\(value)}\n"
                .utf8
        )
    }

    @Test("what we set comes back once, and is not news") func echo() {
        var connection = MPVConnection()
        _ = connection.receive(change("pause", "true"), now: Self.now)
        _ = connection.set("pause", to: false, now: Self.now)
        #expect(connection.receive(change("pause", "false"), now: Self.now).isEmpty)
        // Somebody else's.
        #expect(
            connection.receive(change("pause", "true"), now: Self.now) == [.change("pause", true)]
        )
        #expect(
            connection.receive(change("pause", "false"), now: Self.now) == [.change("pause", false)]
        )
    }

    @Test("a number comes back with six decimals and is still ours") func roundedEcho() {
        var connection = MPVConnection()
        _ = connection.set("volume", to: .number(33.333333333), now: Self.now)
        #expect(connection.receive(change("volume", "33.333333"), now: Self.now).isEmpty)
    }

    @Test("of changes that mpv told as one, those before it are over") func coalescedEcho() {
        var connection = MPVConnection()
        for volume in [10, 20, 30] {
            _ = connection.set("volume", to: .count(volume), now: Self.now)
        }
        #expect(connection.receive(change("volume", "30.000000"), now: Self.now).isEmpty)
        #expect(
            connection.receive(change("volume", "10.000000"), now: Self.now) == [
                .change("volume", 10)
            ]
        )
    }

    @Test("a second later a change is somebody else's") func lateEcho() {
        var connection = MPVConnection()
        _ = connection.set("pause", to: false, now: Self.now)
        let later = Self.now + .milliseconds(1001)
        #expect(
            connection.receive(change("pause", "false"), now: later) == [.change("pause", false)]
        )
    }

    @Test("what is so already does not come back, so the next change is news") func noEcho() {
        var connection = MPVConnection()
        _ = connection.receive(change("pause", "true"), now: Self.now)
        _ = connection.set("pause", to: true, now: Self.now)
        _ = connection.receive(change("pause", "false"), now: Self.now)
        #expect(
            connection.receive(change("pause", "true"), now: Self.now) == [.change("pause", true)]
        )
    }
}
