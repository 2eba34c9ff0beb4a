@testable import HuddleMedia
import Testing

@Suite("What a player may be told — 50-journal-and-playback B7, B11 P14") struct PlayerLimitsTests {
    @Test(
        "an address is of the web, or refused",
        arguments: [
            "file:///etc/passwd", "FILE:///etc/passwd", "lavfi://color", "edl://a.mkv",
            "memory://x",
            "av://lavfi:testsrc", "fd://3", "ytdl://x", "http:/x", "http://", "http:///etc/passwd",
            "https//x", "/etc/passwd", "", "concat:a|b", "http://a b", "http://a\nb", "ftp://a/b",
            "appending://http://a", "http://a\u{1b}[2J",
        ]
    )
    func refused(address: String) {
        #expect(throws: PlayerError.self) { try PlayerSource(address: address) }
    }

    @Test(
        "an address of the web passes as it is",
        arguments: ["http://a/b.mkv", "https://[::1]:8080/?a=b%20c", "HTTPS://a"]
    )
    func accepted(address: String) throws {
        let source = try PlayerSource(address: address)
        #expect(source.location == address)
        #expect(source.isRemote)
    }

    @Test("a file that looks like an address is a file") func file() {
        let source = PlayerSource(file: "lavfi://color")
        #expect(source.location.hasPrefix("/"))
        #expect(source.location.hasSuffix("/lavfi://color"))
        #expect(!source.isRemote)
    }

    @Test(
        "an option that could run, read or write something is refused",
        arguments: [
            ("script", "/tmp/x.lua"), ("input-ipc-server", "/tmp/x"), ("o", "x.mkv"),
            ("config-dir", "/tmp"), ("include", "/tmp/x"), ("log-file", "x"), ("keep-open", "no"),
            ("volume=1 --script", "x"), ("hwdec", "a\nb"), ("profile", "mine"), ("sub-file", "x"),
        ]
    )
    func options(name: String, value: String) {
        var options = PlayerOptions()
        #expect(throws: PlayerError.self) { try options.set(name, to: value) }
    }

    @Test("the command line is the one that was measured, and no taste overrides it")
    func commandLine() throws {
        var options = PlayerOptions()
        try options.set("hwdec", to: "auto-safe")
        try options.set("volume", to: "70")
        options.isHeadless = true
        options.outsideSocket = "/tmp/a"
        #expect(
            options.arguments(descriptor: 3) == [
                "--no-config", "--no-terminal", "--idle=yes", "--input-ipc-client=fd://3",
                "--hwdec=auto-safe", "--volume=70", "--pause=yes", "--hr-seek=yes",
                "--keep-open=yes", "--force-window=yes", "--input-default-bindings=no", "--osc=no",
                "--load-scripts=no", "--ytdl=no", "--resume-playback=no", "--loop-file=no",
                "--load-unsafe-playlists=no", "--audio-pitch-correction=no", "--tls-verify=yes",
                "--vo=null",
                "--ao=null", "--input-ipc-server=/tmp/a",
            ]
        )
    }

    @Test("every key finds its way back") func keys() {
        for (name, key) in PlayerKey.shared {
            #expect(PlayerKey(verb: key.verb) == key, "\(name)")
        }
        #expect(PlayerKey(verb: "skip 99999999999999999999") == nil)
    }

    @Test(
        "versions are told apart",
        arguments: [
            ("mpv 0.35.1 Copyright", false), ("mpv 0.32.0-dirty", true), ("mpv v0.40.0", false),
            ("mpv 1.0", false), ("mpv 0.34.1", true),
        ]
    )
    func versions(text: String, isTooOld: Bool) {
        #expect(MPVVersion(text)?.isTooOld == isTooOld)
    }

    @Test("a build without a number has no version") func noVersion() {
        #expect(MPVVersion("mpv git-2023-01-01") == nil)
    }
}
