import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleMedia
import MeshNet
import TestSupport
import Testing

@testable import HuddleWeb
@testable import HuddleCommand

@Suite(
    "The player's controls, and sharing",
    .sideBySide,
    .serialized,
    .enabled(if: TestFilm.isPossible, "needs mpv and ffmpeg")
)
final class WatchPlayerTests {
    private typealias Viewer = WatchTests.Viewer

    private let place: Home
    private var viewers: [Viewer] = []

    init() throws { place = try Home() }

    deinit {
        for viewer in viewers { viewer.end() }
        place.remove()
    }

    private func clip(_ name: String, seconds: Int = 90, _ options: String = "") throws -> String {
        try place.shell(
            "ffmpeg -v error -nostdin -f lavfi -i testsrc2=size=160x90:rate=25 -f lavfi -i sine=sample_rate=8000 "
                + "-c:v libx264 -preset ultrafast -g 125 -t \(seconds) \(options) \(name); touch -d -1hour \(name)"
        )
        return "\(place.folder)/\(name)"
    }

    /// Starts a viewer; all but the first join the first.
    private func start(_ name: String, _ words: String..., prefix: [String] = []) throws -> Viewer {
        viewers.first?.process.say("invite")
        let viewer = try Viewer(
            name,
            join: viewers.first?.await("invite")["link"]?.text,
            options: words,
            prefix: prefix
        )
        viewers.append(viewer)
        return viewer
    }

    private func until(
        _ viewer: Viewer,
        _ phase: String,
        near position: Double? = nil,
        state: String = "ready"
    ) throws {
        _ = try viewer.await("status") {
            $0["phase"]?.text == phase && $0["state"]?.text == state
                && abs(($0["position"]?.double ?? -9) - (position ?? $0["position"]?.double ?? 0))
                    < (phase == "paused" ? 0.1 : 8)
        }
    }

    private func notice(_ viewer: Viewer, _ text: String) throws {
        _ = try viewer.await("notice") { $0["text"]?.text?.contains(text) == true }
    }

    /// Runs commands in the viewer's mpv, as its on-screen controller would.
    private func command(_ viewer: Viewer, _ lines: String...) throws {
        let client = try UnixClient(path: viewer.socket)
        for line in lines + [#"{"command":["client_name"],"request_id":7}"#] {
            try client.send(line: Array(line.utf8))
        }
        while let line = try client.receiveLine(timeout: .seconds(30)),
            !line.contains(Array(#""request_id":7"#.utf8))
        {}
    }

    private func property(_ name: String, of viewer: Viewer) throws -> JSON? {
        try PlayerMeter(paths: [viewer.socket]).values(of: name)[0]
    }

    @Test("mpv's own controls and the user's keys act for the group")
    func controls() throws {
        let film = try clip("film.mkv")
        try place.shell(
            "mkdir mpv; echo 'x seek 20' >mpv/input.conf; printf 'speed=3\\npause=no\\nvolume=40\\n' >mpv/mpv.conf"
        )
        let ada = try start("ada", film)
        let bob = try start("bob", film, prefix: ["env", "MPV_HOME=\(place.folder)/mpv"])
        try until(bob, "paused", near: 0)
        try until(bob, "paused", near: 0)
        #expect(try property("volume", of: bob)?.double == 40)
        try command(bob, "seek 30 absolute")
        try until(ada, "paused", near: 30)
        try until(bob, "paused", near: 30)
        try command(bob, "keypress x")
        try until(ada, "paused", near: 50)
        ada.process.say("undo")
        try notice(bob, "ada skipped to 0:30")
        try until(bob, "paused", near: 30)
        try command(bob, "set speed 1.5")
        try notice(ada, "bob set the speed to 1.5×")
        try command(bob, "cycle pause")
        try until(ada, "running")
        try until(bob, "running")
        try command(bob, "cycle pause")
        try notice(bob, "you paused")
        try command(bob, "quit")
        #expect(bob.process.finish().code == 0)
    }

    @Test("chat typed in the window reaches the viewers and 'huddle chat'")
    func chat() throws {
        let film = try clip("film.mkv", seconds: 5)
        let room = try Household(["cy"])
        let ada = try Viewer("ada", film, join: room.link())
        viewers.append(ada)
        try until(ada, "paused")
        try room[0].shell("huddle chat '{\\b1}hello'")
        #expect(try ada.await("chat")["text"]?.text == "{\\b1}hello")
        let reader = try Program.start(["chat"], home: room[0], input: nil)
        defer {
            reader.signal(SIGTERM)
            _ = reader.finish()
        }
        try command(ada, "keypress ENTER")
        while try property("input-bindings", of: ada)?.elements?.contains(where: {
            $0["section"]?.text == "huddle-chat" && $0["priority"]?.whole ?? -1 >= 0
        }) != true { usleep(10_000) }
        try command(
            ada,
            "keypress q",
            "keypress SPACE",
            "keypress é",
            "keypress x",
            "keypress BS",
            "keypress ENTER"
        )
        #expect(try ada.await("chat")["text"]?.text == "q é")
        #expect(sequence(state: reader) { $0.outputLine() }.contains("ada: q é"))
    }

    @Test("a viewer who is frozen or whose copy breaks off is not ready, and rewinds nobody")
    func behind() throws {
        let film = try clip("film.mkv")
        try place.shell("head -c $(($(stat -c %s film.mkv) / 10)) film.mkv >part.mkv")
        let (ada, bob) = (try start("ada", film), try start("bob", place.folder + "/part.mkv"))
        try until(bob, "paused")
        let player = pid_t(try #require(try property("pid", of: bob)?.whole))
        kill(player, SIGSTOP)
        _ = try ada.await("status") { $0["members"]?.elements?.first?["state"]?.text == "stalled" }
        ada.process.say("seek 40")
        ada.process.say("play")
        try notice(ada, "waiting for bob")
        kill(player, SIGCONT)
        try until(bob, "running", state: "stalled")
        try command(bob, "keypress UP")
        try notice(ada, "bob skipped to 1:30")
    }

    @Test(
        "a latecomer who cannot reach the group says so, and its pause rewinds nobody",
        arguments: [true, false]
    )
    func outOfReach(isSeekable: Bool) throws {
        let ada = try start("ada", clip("film.mkv"))
        ada.process.say("seek 40")
        ada.process.say("play")
        try until(ada, "running", near: 45)
        let copy = try clip("copy.mkv", seconds: isSeekable ? 10 : 90)
        // This server ignores ranges.
        let server = try place.startShell(
            "exec python3 -u -m http.server --bind 127.0.0.1 0 2>/dev/null"
        )
        defer { server.signal(SIGKILL) }
        let port = try #require(server.outputLine()?.firstMatch(of: /port (\d+)/)?.1)
        let bob = try start("bob", isSeekable ? copy : "http://127.0.0.1:\(port)/copy.mkv")
        try until(bob, "detached", state: "out of reach")
        _ = try ada.await("status") { $0["members"]?.elements?.first?["state"] == "out of reach" }
        bob.process.say("pause")
        let paused = try ada.await("status") { $0["phase"] == "paused" }
        #expect(try #require(paused["position"]?.double) > 39)
    }

    @Test("after its end, a film from a server without ranges plays again")
    func streamReplay() throws {
        _ = try clip("film.mkv", seconds: 3)
        let server = try place.startShell(
            "exec python3 -u -m http.server --bind 127.0.0.1 0 2>/dev/null"
        )
        defer { server.signal(SIGKILL) }
        let port = try #require(server.outputLine()?.firstMatch(of: /port (\d+)/)?.1)
        let ada = try start("ada", "http://127.0.0.1:\(port)/film.mkv")
        try until(ada, "paused", near: 0)
        for _ in 0..<2 {
            ada.process.say("play")
            _ = try ada.await("status") {
                $0["phase"] == "running" && (try? property("eof-reached", of: ada)) == false
            }
            _ = try ada.await("status") { $0["phase"] == "ended" }
        }
    }

    @Test(
        "a shorter copy does not end the item for a viewer whose copy states no length",
        arguments: ["", "-live 1"]
    )
    func unknownLength(shorterCopy options: String) throws {
        let ada = try start("ada", clip("film.mkv", seconds: 11, "-live 1"))
        let bob = try start("bob", clip("copy.mkv", seconds: 5, options))
        try until(bob, "paused", near: 0)
        ada.process.say("play")
        let end = try ada.await("status") { $0["phase"] == "ended" }
        #expect(try #require(end["position"]?.double) > 10)
        #expect(end["duration"]?.double == 0)
        try until(bob, "detached", state: "out of reach")
    }

    @Test("the item ends once the viewer of unknown length has left")
    func unknownLengthLeaves() throws {
        let ada = try start("ada", clip("copy.mkv", seconds: 5))
        let bob = try start("bob", clip("film.mkv", "-live 1"))
        try until(bob, "paused", near: 0)
        ada.process.say("play")
        try until(ada, "detached", state: "out of reach")
        bob.process.say("quit")
        _ = try ada.await("status") { $0["phase"] == "ended" }
    }

    @Test("the web gateway, which states no length, does not delay the end")
    func gatewayAtEnd() throws {
        let film = try clip("film.mkv", seconds: 2)
        let ada = try start("ada", film, "--share", "--web", "--guest-port", "0")
        _ = try ada.await("status") { $0["members"]?.elements?.first?["state"] == "ready" }
        ada.process.say("play")
        let end = try ada.await("status") { $0["phase"] == "ended" }
        #expect(end["members"]?.elements?.count == 1)
    }

    @Test("MPEG-TS pauses on the group's frame, and a still picture is no stall")
    func media() throws {
        let ada = try start("ada", clip("film.ts"))
        ada.process.say("seek 21")
        try until(ada, "paused", near: 21)
        try until(ada, "paused", near: 21)
        #expect(abs(try #require(property("time-pos", of: ada)?.double) - 21) < 0.1)
        let bob = try Viewer(
            "bob",
            clip("talk.mp4", "-vf 'select=not(between(t\\,1\\,5))' -fps_mode vfr")
        )
        viewers.append(bob)
        bob.process.say("play")
        _ = try bob.await("status") {
            #expect($0["state"]?.text != "stalled")
            return $0["position"]?.double ?? 0 > 5
        }
    }

    @Test("a guest without the file plays it with its subtitles, but follows no reference in it")
    func share() throws {
        let film = try clip("film.mkv")
        try place.shell(
            "printf '1\\n00:00:00,000 --> 00:01:30,000\\nhello\\n' >film.en.srt\n"
                + "printf '#EXTM3U\\n#EXT-X-TARGETDURATION:2\\n#EXTINF:2,\\n\(film)\\n#EXT-X-ENDLIST\\n' >list.mkv"
        )
        let (ada, bob) = (
            try start("ada", film, place.folder + "/list.mkv", "--share"), try start("bob")
        )
        try until(bob, "paused", near: 0)
        bob.process.say("seek 70")
        bob.process.say("play")
        try until(bob, "running", near: 78)
        #expect(try property("sub-text", of: bob)?.text == "hello")
        #expect(try property("access-references", of: bob)?.flag == false)
        let url = try #require(try property("path", of: bob)?.text)
        let fetch =
            "python3 -c 'import sys, urllib.request as u; sys.stdout.buffer.write(u.urlopen(sys.argv[1]).read())'"
        try place.shell("\(fetch) \(url) | cmp - film.mkv")
        #expect(
            try place.startShell("\(fetch) \(url.replacing(/\/\w+\/film/, with: "/0/film"))")
                .finish().errors.contains("404")
        )
        ada.process.say("next")
        try notice(bob, "cannot play this item")
        #expect(try bob.home.shell("find . -type f -size +100k") == "")
    }

    @Test("a guest without the file is told how to get one that is not shared")
    func notShared() throws {
        _ = try start("ada", clip("film.mkv", seconds: 2))
        try notice(start("bob"), "the others are watching film.mkv; it is not shared")
    }

    @Test("mpv's own reason is shown when it does not start")
    func reason() throws {
        try notice(
            start("ada", clip("film.mkv", seconds: 2), "--mpv-option", "no-such-thing=1"),
            "no-such-thing"
        )
        #expect(try place.run("watch", "film.mkv", "--mpv-option", "speed=2").code == 2)
    }

    @Test(
        "ranges",
        arguments: [
            ("", nil), ("bytes=10-", 10..<100), ("bytes=10-19", 10..<20),
            ("bytes=-5", 95..<100),
            ("bytes=0-99999999999999999999", 0..<100), ("bytes=100-", 100..<100),
            ("bytes=9-3", nil),
            ("bytes=-0", 100..<100), ("bytes=-", nil), ("bytes=0-1,5-6", nil), ("items=0-1", nil),
            ("Bytes=-500", 0..<100),
        ] as [(String, Range<UInt64>?)]
    )
    func ranges(header: String, range: Range<UInt64>?) {
        #expect(HTTPResponse.range(header, size: 100) == range)
    }
}
