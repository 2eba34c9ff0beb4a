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
        arguments: ["http://a/b.mkv", "https://[::1]:8080/?a=b%20c"]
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
        "an option that synchronization depends on is refused",
        arguments: ["keep-open", "no-pause", "loop"]
    )
    func options(name: String) {
        var options = PlayerOptions()
        #expect(throws: PlayerError.self) { try options.set(name, to: "no") }
    }

    @Test("the command line has the user's options, and none that needs Lua")
    func commandLine() throws {
        var options = PlayerOptions()
        try options.set("hwdec", to: "auto-safe")
        #expect(options.arguments.contains("--hwdec=auto-safe"))
        #expect(!options.arguments.contains { $0.contains(/osc|ytdl|script/) })
    }

    @Test(
        "mpv's commands that concern the group",
        arguments: [
            ("no-osd seek -1 exact", PlayerKey.request(.skip(-1_000_000_000))),
            ("seek 0 absolute", nil),
            ("multiply speed 1/2", .multiplySpeed(0.5)), ("set pause no", .request(.play)),
            ("seek 1e300", nil), ("seek nan", nil), ("seek 5; cycle mute", nil),
            ("cycle mute", nil),
        ]
    )
    func keys(command: String, key: PlayerKey?) { #expect(PlayerKey(command: command) == key) }

    @Test(
        "versions are told apart",
        arguments: [
            ("mpv 0.35.1 Copyright", false), ("mpv 0.32.0-dirty", true), ("mpv v0.40.0", false),
            ("mpv 1.0", false), ("mpv 0.34.1", false), ("mpv 0.33.1", true),
        ]
    )
    func versions(text: String, isTooOld: Bool) {
        #expect(MPVVersion(text)?.isTooOld == isTooOld)
    }

    @Test("a build without a number has no version") func noVersion() {
        #expect(MPVVersion("mpv git-2023-01-01") == nil)
    }
}
