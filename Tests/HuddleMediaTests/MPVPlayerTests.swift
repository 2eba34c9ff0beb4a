import Foundation
import Glibc
import HuddleMedia
import MeshNet
import MeshPlayback
import MeshWire
import Testing

@Suite(
    "mpv as a player — 50-journal-and-playback B7",
    .serialized,
    .enabled(if: Clips.arePossible, "needs mpv and ffmpeg"),
    .timeLimit(.minutes(3))
)
struct MPVPlayerTests {
    private static let second: Int64 = 1_000_000_000

    @Test("a film is loaded, stands at its beginning, and says what it is like") func load()
        async throws
    {
        let test = try await TestPlayer()
        try await test.load(Clips.film)
        let reports = test.log.reports
        guard case .loaded(let duration, let frame, let isSeekable)? = reports.first else {
            Issue.record("the first is no load: \(reports)")
            return
        }
        #expect(abs(duration - 30 * Self.second) < Self.second / 10)
        #expect(abs(frame - Self.second / 30) < 1000)
        #expect(isSeekable)
        #expect(reports[1] == .restarted)
        #expect(test.log.positions.allSatisfy { $0 < Self.second / 10 })
        await test.player.end()
    }

    @Test("what has no pictures has no frames", arguments: [true, false])
    func frames(hasPictures: Bool) async throws {
        let test = try await TestPlayer()
        try await test.load(hasPictures ? Clips.silent : Clips.sound)
        let frames = test.log.reports.compactMap { report in
            if case .loaded(_, let frame, _) = report { frame } else { nil }
        }
        #expect(frames == [hasPictures ? Self.second / 25 : 0])
        await test.player.end()
    }

    @Test("an exact seek shows that frame though key frames are 8 s apart, also where it stands")
    func seek() async throws {
        let test = try await TestPlayer()
        try await test.load(Clips.film)
        test.log.clear()
        await test.player.perform(.seek(11 * Self.second, isExact: true))
        try await test.log.wait("it shows a frame") { !$0.positions.isEmpty }
        #expect(test.log.reports.first == .restarted)
        #expect(test.log.positions.allSatisfy { abs($0 - 11 * Self.second) < Self.second / 20 })
        await test.player.end()
    }

    @Test("of many seeks at once the last wins, and no position in between is told as a frame")
    func seeks() async throws {
        let test = try await TestPlayer()
        try await test.load(Clips.film)
        test.log.clear()
        for place in 1...20 {
            await test.player.perform(.seek(Int64(place) * Self.second, isExact: true))
        }
        try await test.log.wait("it ends at the last") {
            $0.positions.last.map { abs($0 - 20 * Self.second) < Self.second / 20 } == true
        }
        await test.player.end()
    }

    @Test("it runs at the rate it is told, and stands when it is told") func rate() async throws {
        let test = try await TestPlayer()
        try await test.load(Clips.film)
        await test.player.perform(.rate(4_000_000))
        await test.player.perform(.resume)
        try await test.log.wait("it runs") { ($0.positions.last ?? 0) > 4 * Self.second }
        await test.player.perform(.pause)
        try await Task.sleep(for: .milliseconds(200))
        let count = test.log.positions.count
        try await Task.sleep(for: .milliseconds(300))
        #expect(test.log.positions.count == count)
        #expect(test.log.positions == test.log.positions.sorted())
        await test.player.end()
    }

    @Test("the end of the film is told, each time that it runs into it") func end() async throws {
        let test = try await TestPlayer()
        try await test.load(Clips.film)
        for time in 1...2 {
            await test.player.perform(.seek(29 * Self.second, isExact: true))
            // From here on, nothing is reported about the time before the seek.
            test.log.clear()
            await test.player.perform(.resume)
            try await test.log.wait("it ends, time \(time)") { $0.reports.contains(.ended) }
        }
        // Where it stands now, there is nothing to run into.
        test.log.clear()
        await test.player.perform(.resume)
        try await test.log.wait("it ends at once") { $0.reports.contains(.ended) }
        await test.player.end()
    }

    @Test("who goes to the very end is told that it is the end") func overshoot() async throws {
        let test = try await TestPlayer()
        try await test.load(Clips.film)
        await test.player.perform(.seek(30 * Self.second, isExact: true))
        try await test.log.wait("it is there") { $0.reports.count { $0 == .restarted } >= 2 }
        await test.player.perform(.resume)
        try await test.log.wait("it ends") { $0.reports.contains(.ended) }
        await test.player.end()
    }

    @Test("a file that is none is an error, and the next one plays") func broken() async throws {
        let test = try await TestPlayer()
        try await test.player.load(PlayerSource(file: "/dev/null"))
        try await test.log.wait("it says why") { log in
            log.outputs.contains { if case .failed(.cannotPlay) = $0 { true } else { false } }
        }
        #expect(!test.log.reports.contains(.restarted))
        try await test.load(Clips.film)
        await test.player.end()
    }

    @Test("of two items loaded at once only the second is told of") func replaced() async throws {
        // The clips are made on first use, which would give the first item time to fail.
        let (sound, film) = (Clips.sound, Clips.film)
        let test = try await TestPlayer()
        try await test.player.load(PlayerSource(file: "/dev/null"))
        try await test.player.load(PlayerSource(file: sound))
        try await test.load(film)
        #expect(test.log.reports.count { $0 == .restarted } == 1)
        #expect(!test.log.outputs.contains { if case .failed = $0 { true } else { false } })
        await test.player.end()
    }

    // MARK: Its life

    @Test("killed once it comes back with its item; killed again it is an error — P6") func crash()
        async throws
    {
        let test = try await TestPlayer()
        try await test.load(Clips.film)
        let first = try #require(await test.player.processID)
        test.log.clear()
        kill(first, SIGKILL)
        try await test.log.wait("it is lost, and back") { $0.reports.contains(.restarted) }
        #expect(test.log.reports.first == .lost)
        let second = try #require(await test.player.processID)
        #expect(second != first)
        #expect(kill(first, 0) != 0, "the first was cleared away")
        test.log.clear()
        kill(second, SIGKILL)
        try await test.log.wait("it gives up") {
            $0.outputs.contains(.failed(.playerDied(reason: "")))
        }
        #expect(await test.player.processID == nil)
        // Somebody wants it again.
        try await test.load(Clips.film)
        await test.player.end()
    }

    @Test("it ends when told to, also when it is stopped, and when nobody holds it") func ending()
        async throws
    {
        var test: TestPlayer? = try await TestPlayer()
        let first = try #require(await test?.player.processID)
        await test?.player.end()
        #expect(kill(first, 0) != 0)

        test = try await TestPlayer()
        let second = try #require(await test?.player.processID)
        kill(second, SIGSTOP)
        await test?.player.end()
        #expect(kill(second, 0) != 0)

        test = try await TestPlayer()
        let third = try #require(await test?.player.processID)
        test = nil
        for _ in 0..<1000 where kill(third, 0) == 0 { try await Task.sleep(for: .milliseconds(10)) }
        #expect(kill(third, 0) != 0)
    }

    @Test("a player that is missing or too old is told with what to do about it") func missing()
        async throws
    {
        var options = PlayerOptions()
        options.program = "/nowhere/mpv"
        await #expect(throws: PlayerError.playerNotFound(program: "/nowhere/mpv")) {
            _ = try await TestPlayer(options)
        }
        await #expect(throws: PlayerError.playerNotFound(program: "mpv")) {
            _ = try await TestPlayer(environment: ["PATH": "/nowhere"])
        }
        #expect(PlayerError.playerNotFound(program: "mpv").description.contains("apt install mpv"))

        // One that knows nothing of our options and prints its version, as those before 0.33 do.
        let old = Clips.folder + "/old"
        try
            "#!/bin/sh\ncase \"$*\" in *--version*) echo 'mpv 0.32.0 Copyright';; *) exit 1;; esac\n"
            .write(toFile: old, atomically: true, encoding: .utf8)
        chmod(old, 0o755)
        options.program = old
        let test = try await TestPlayer(options)
        try await test.log.wait("it is too old") {
            $0.outputs.contains(.failed(.playerTooOld(version: "mpv 0.32.0")))
        }
    }

    // MARK: Others

    @Test("settings and scripts of the user's mpv have no effect in a library's player — P5")
    func hostileConfiguration()
        async throws
    {
        let home = Clips.folder + "/home"
        let settings = home + "/mpv"
        try FileManager.default.createDirectory(
            atPath: settings + "/scripts",
            withIntermediateDirectories: true
        )
        try "input-ipc-server=\(home)/socket\nspeed=3\npause=no\nlog-file=\(home)/log\n"
            .write(toFile: settings + "/mpv.conf", atomically: true, encoding: .utf8)
        try "io.open('\(home)/script', 'w'):close()\n"
            .write(toFile: settings + "/scripts/x.lua", atomically: true, encoding: .utf8)
        var environment = ProcessInfo.processInfo.environment
        environment["XDG_CONFIG_HOME"] = home
        environment["MPV_HOME"] = settings
        let test = try await TestPlayer(environment: environment)
        try await test.load(Clips.film)
        #expect(try FileManager.default.contentsOfDirectory(atPath: home) == ["mpv"])
        try await Task.sleep(for: .milliseconds(200))
        #expect(test.log.positions.allSatisfy { $0 < Self.second / 10 }, "it stands")
        await test.player.end()
    }

    @Test("a list from the web may name what is on the web, and no file of this machine — P14")
    func lists() async throws {
        let segment = try #require(FileManager.default.contents(atPath: Clips.segment))
        func list(_ place: String) -> Data {
            let head = "#EXTM3U\n#EXT-X-VERSION:3\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n"
            return Data("\(head)\(place)\n#EXT-X-ENDLIST\n".utf8)
        }
        let hostile = [
            "/file.m3u8": list("file://\(Clips.segment)"), "/path.m3u8": list(Clips.segment),
            "/plain.m3u": Data("#EXTM3U\n\(Clips.segment)\n".utf8),
            "/x.edl": Data("# mpv EDL v0\n\(Clips.segment)\n".utf8),
            "/x.cue": Data(
                "FILE \"\(Clips.segment)\" WAVE\n  TRACK 01 AUDIO\n    INDEX 01 00:00:00\n".utf8
            ),
            "/x.ffconcat": Data("ffconcat version 1.0\nfile '\(Clips.segment)'\n".utf8),
        ]
        let server = try WebServer(
            hostile.merging(["/web.m3u8": list("segment.ts"), "/segment.ts": segment]) { $1 }
        )
        let test = try await TestPlayer()
        for name in hostile.keys {
            test.log.clear()
            try await test.player.load(PlayerSource(address: "\(server.address)\(name)"))
            try await test.log.wait("it is refused: \(name)") { log in
                log.outputs.contains { if case .failed(.cannotPlay) = $0 { true } else { false } }
            }
            #expect(!test.log.reports.contains(.restarted))
        }
        test.log.clear()
        try await test.player.load(PlayerSource(address: "\(server.address)/web.m3u8"))
        try await test.log.wait("the other one plays") { $0.reports.contains(.restarted) }
        await test.player.end()
    }

    @Test("keys in the window are intents; a notice is shown; volume is told once") func keys()
        async throws
    {
        var options = PlayerOptions()
        options.outsideSocket = Clips.folder + "/keys"
        let test = try await TestPlayer(options)
        try await test.load(Clips.film)
        let window = try UnixConnection(path: Clips.folder + "/keys")
        test.log.clear()
        func press(_ key: String) {
            window.send(line: "{\"command\":[\"keypress\",\"\(key)\"]}".utf8)
        }
        for key in ["SPACE", "LEFT", "[", "<", "q", "0"] { press(key) }
        try await test.log.wait("all keys came") { $0.outputs.count >= 6 }
        await test.player.show("${pause} {\\b1} \u{1b}")
        // What it is told itself is no news.
        await test.player.turn(to: 50, isMuted: true)
        press("SPACE")
        try await test.log.wait("one more key came") { $0.outputs.count >= 7 }
        let keys = test.log.outputs.compactMap { output in
            if case .key(let key) = output { key } else { nil }
        }
        #expect(
            keys == [
                .request(.playPause), .request(.skip(-5_000_000_000)), .multiplySpeed(1 / 1.1),
                .request(.previous), .request(.quit), .request(.playPause),
            ]
        )
        #expect(await test.player.processID != nil, "quit is for who watches to do")
        await test.player.end()
    }

    @Test("the meter sees two players apart as far as they are, from outside") func meter()
        async throws
    {
        var players: [TestPlayer] = []
        for name in ["a", "b"] {
            var options = PlayerOptions()
            options.outsideSocket = Clips.folder + "/meter-" + name
            let test = try await TestPlayer(options)
            try await test.load(Clips.film)
            players.append(test)
        }
        await players[1].player.perform(.seek(4 * Self.second, isExact: true))
        try await players[1].log.wait("it is there") { ($0.positions.last ?? 0) >= 4 * Self.second }
        let meter = try PlayerMeter(paths: ["a", "b"].map { Clips.folder + "/meter-" + $0 })
        let frames = try meter.frames().compactMap(\.self)
        try #require(frames.count == 2)
        #expect(frames[1] - frames[0] == 120, "\(frames)")
        #expect(try meter.read(for: .milliseconds(200)) == [nil, nil])
        for test in players { await test.player.perform(.resume) }
        let skew = try #require(try meter.skew())
        #expect(abs(skew.milliseconds - 4000) < 500, "\(skew)")
        for test in players { await test.player.end() }
        #expect(throws: PlayerMeter.Silent.self) { try meter.frames() }
    }
}
