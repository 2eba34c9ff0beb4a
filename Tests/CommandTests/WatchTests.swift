import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleMedia
import Testing

private let canPlay = ["mpv", "ffmpeg"].allSatisfy {
    FileManager.default.isExecutableFile(atPath: "/usr/bin/\($0)")
}

/// Real players: `huddle watch` as people use it.
@Suite(
    "A film with others",
    .sideBySide,
    .serialized,
    .enabled(if: canPlay, "mpv and ffmpeg are Debian's packages of these names"),
    .timeLimit(.minutes(2))
)
struct WatchTests {
    /// One person before a player without a window.
    final class Viewer {
        let home: Home
        let process: Program.Running
        let socket: String

        init(
            _ name: String,
            _ films: String...,
            join link: String? = nil,
            isJSON: Bool = true,
            options: [String] = [],
            prefix: [String] = []
        ) throws {
            home = try Home()
            socket = home.folder + "/player"
            var words = ["watch"] + films + ["--headless", "--loopback", "--name", name]
            words += ["--player-socket", socket] + options
            if let link { words += ["--join", link] }
            if isJSON { words.append("--json") }
            process = try Program.start(words, home: home, input: nil, prefix: prefix)
        }

        /// Reads on until it says this.
        func await(_ event: String, _ isMeant: (JSON) -> Bool = { _ in true }) throws -> JSON {
            var seconds = 0
            while seconds < 40, let line = process.outputLine() {
                let said = try JSON(parsing: Array(line.utf8))
                if said["event"]?.text == event, isMeant(said) { return said }
                // One comes each second, whatever else happens.
                if said["event"]?.text == "status" { seconds += 1 }
            }
            process.signal(SIGTERM)
            Issue.record("it ended without '\(event)': \(process.finish().errors)")
            return .null
        }

        func end() {
            process.signal(SIGTERM)
            _ = process.finish()
            home.remove()
        }
    }

    private func makeFilm(in folder: String) throws -> String {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/ffmpeg")
        process.arguments =
            ["-v", "error", "-nostdin", "-f", "lavfi", "-i", "testsrc2=size=160x90:rate=30"]
            + ["-t", "60", "-c:v", "libx264", "-preset", "ultrafast", "-g", "250"]
            + ["-pix_fmt", "yuv420p", "\(folder)/film.mkv"]
        try process.run()
        process.waitUntilExit()
        return "\(folder)/film.mkv"
    }

    @Test("two meet by a link, start and stop together, and leave no player behind")
    func together() throws {
        let place = try Home()
        defer { place.remove() }
        let film = try makeFilm(in: place.folder)
        let ada = try Viewer("ada", film)
        defer { ada.end() }
        let link = try #require(try ada.await("invite")["link"]?.text)
        // The same film by another name.
        try FileManager.default.copyItem(atPath: film, toPath: place.folder + "/copy.mkv")
        let ben = try Viewer("ben", place.folder + "/copy.mkv", join: link)
        defer { ben.end() }
        for viewer in [ada, ben] {
            _ = try viewer.await("status") {
                $0["members"]?.elements?.first?["state"]?.text == "ready"
            }
        }
        let meter = try PlayerMeter(paths: [ada.socket, ben.socket])
        ada.process.say("play")
        _ = try ben.await("status") { $0["phase"]?.text == "running" }
        let skew = try #require(try meter.skew())
        // Far more than it is, since the machine may do much else; players that do not listen are seconds apart.
        #expect(skew < .milliseconds(150))
        _ = try ada.await("status") {
            $0["members"]?.elements?.first?["errorMilliseconds"]?.double != nil
        }
        ben.process.say("seek 30")
        _ = try ada.await("status") {
            $0["phase"]?.text == "running" && ($0["position"]?.double ?? 0) > 30
        }
        ben.process.say("pause")
        for viewer in [ada, ben] {
            _ = try viewer.await("status") { $0["phase"]?.text == "paused" }
        }
        let deadline = Date(timeIntervalSinceNow: 10)
        var frames = try meter.frames()
        while Set(frames).count > 1, Date() < deadline { frames = try meter.frames() }
        #expect(Set(frames).count == 1 && frames[0] ?? 0 > 900, "\(frames)")

        let players = try meter.values(of: "pid").compactMap { $0?.whole }
        #expect(players.count == 2)
        ada.process.say("quit")
        #expect(ada.process.finish().code == 0)
        _ = try ben.await("notice") { $0["text"]?.text == "ada left" }
        ben.process.signal(SIGTERM)
        #expect(ben.process.finish().code == 143)
        for player in players { #expect(kill(pid_t(player), 0) != 0, "mpv \(player) is left") }
    }

    @Test("a viewer without a majority controls the film, and rejoins the other when it returns")
    func minority() throws {
        let place = try Home()
        defer { place.remove() }
        let film = try makeFilm(in: place.folder)
        let ada = try Viewer("ada", film)
        defer { ada.end() }
        let ben = try Viewer("ben", film, join: ada.await("invite")["link"]?.text)
        defer { ben.end() }
        _ = try ben.await("status") { $0["members"]?.elements?.first?["state"]?.text == "ready" }
        // Of two members, only the room's creator is a majority alone.
        ada.process.signal(SIGSTOP)
        defer { ada.process.signal(SIGCONT) }
        _ = try ben.await("status") { $0["isLeader"]?.flag == true }
        for line in ["seek 30", "play"] { ben.process.say(line) }
        _ = try ben.await("status") {
            $0["groupPhase"]?.text == "running" && ($0["position"]?.double ?? 0) > 30
        }
        ada.process.signal(SIGCONT)
        // A merge keeps the timeline of the side that wins it.
        _ = try ben.await("status") {
            $0["groupPhase"]?.text == "paused" && ($0["position"]?.double ?? 30) < 1
        }
    }

    @Test("lines that come before the film is open count; the end of one that is too long does not")
    func earlyLines() throws {
        let place = try Home()
        defer { place.remove() }
        let film = try makeFilm(in: place.folder)
        let ada = try Viewer("ada", film)
        defer { ada.end() }
        for line in ["seek 10", String(repeating: "x", count: 8184) + "quit", "play"] {
            ada.process.say(line)
        }
        let status = try ada.await("status") { $0["phase"]?.text == "running" }
        #expect(status["position"]?.double ?? 0 > 9)
        #expect(ada.process.errorLine()?.contains("4096 bytes") == true)
    }

    @Test("a copy that is shifted back is played to its own end") func shiftedEnd() throws {
        let place = try Home()
        defer { place.remove() }
        let film = try makeFilm(in: place.folder)
        let ada = try Viewer("ada", film)
        defer { ada.end() }
        let ben = try Viewer("ben", film, "--offset=-5", join: ada.await("invite")["link"]?.text)
        defer { ben.end() }
        for line in ["seek 59", "play"] { ben.process.say(line) }
        _ = try ben.await("status") { $0["position"]?.double ?? 0 > 63 }
    }

    @Test("what nobody can play is passed over, and the same film twice is two films")
    func list() throws {
        let place = try Home()
        defer { place.remove() }
        let (film, broken) = (try makeFilm(in: place.folder), place.folder + "/broken.mkv")
        try Data("no film".utf8).write(to: URL(filePath: broken))
        let ada = try Viewer("ada", broken, broken, film, film)
        defer { ada.end() }
        _ = try ada.await("item") { $0["title"]?.text == "film.mkv" }
        ada.process.say("seek 50")
        _ = try ada.await("status") { $0["position"]?.double ?? 0 > 49 }
        ada.process.say("next")
        _ = try ada.await("status") { $0["position"]?.double == 0 }
        ada.process.say("next")
        _ = try ada.await("notice") { $0["text"]?.text == "no next item in the playlist" }

        // Who has only the second film waits for it as long as somebody watches the first.
        let other = place.folder + "/other.mkv"
        try (Data(contentsOf: URL(filePath: film)) + [0]).write(to: URL(filePath: other))
        let ben = try Viewer("ben", other, film)
        defer { ben.end() }
        let link = try #require(try ben.await("invite")["link"]?.text)
        let cy = try Viewer("cy", film, join: link)
        defer { cy.end() }
        _ = try cy.await("notice") { $0["text"]?.text?.contains("none of your files") == true }
        ben.process.say("next")
        _ = try cy.await("item")
        _ = try ben.await("status") {
            $0["members"]?.elements?.first?["state"]?.text == "ready"
        }
        ben.process.say("previous")
        _ = try ben.await("status") {
            $0["members"]?.elements?.first?["state"]?.text == "cannot play"
        }
        ben.process.say("quit")
        _ = try cy.await("item")
    }

    @Test("a film goes on without a terminal, and ends with the program that reads of it")
    func output() throws {
        let place = try Home()
        defer { place.remove() }
        let film = try makeFilm(in: place.folder)
        let shell = ["/bin/sh", "-c"]
        let ada = try Viewer("ada", film, isJSON: false, prefix: shell + ["exec \"$0\" \"$@\" >&-"])
        defer { ada.end() }
        let deadline = Date(timeIntervalSinceNow: 30)
        while !FileManager.default.fileExists(atPath: ada.socket), Date() < deadline {
            usleep(10_000)
        }
        ada.process.say("dance")
        #expect(ada.process.errorLine()?.contains("invalid command 'dance'") == true)
        ada.process.say("quit")
        #expect(ada.process.finish().code == 0)

        let ben = try Viewer("ben", film, prefix: shell + ["\"$0\" \"$@\" | head -n 1"])
        defer { ben.end() }
        #expect(ben.process.finish().errors.contains("output closed"))
    }

    @Test("what cannot be played is said at once, and what to do")
    func mistakes() throws {
        let home = try Home()
        defer { home.remove() }
        let missing = try home.run("watch", "/nowhere/film.mkv")
        #expect(missing.code == 2)
        #expect(missing.errors.contains("no such file"), "\(missing.errors)")
        let folder = try home.run("watch", home.folder)
        #expect(folder.code == 2 && folder.errors.contains("no video or audio"), "\(folder.errors)")
        let address = try home.run("watch", "lavfi://testsrc", "--loopback")
        #expect(address.code == 2 && address.errors.contains("http"), "\(address.errors)")
        for words in [["--offset", "nan"], ["--wait-for", "godot"], ["--fault", "loss"]] {
            let outcome = try Program.run(
                ["watch", "https://example.org/a.mkv"] + words,
                home: home
            )
            #expect(outcome.code == 2, "\(words): \(outcome.errors)")
        }
    }
}
