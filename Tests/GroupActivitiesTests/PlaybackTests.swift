import Foundation
import Huddle
import HuddleMedia
import TestSupport
import Testing

/// Playback of the documents' programs with real players, as each stands (`50-journal-and-playback.md` B8, P16).
@Suite(.enabled(if: TestFilm.isPossible, "skipped: mpv or ffmpeg is missing"), .serialized)
struct PlaybackTests {
    /// Programs whose mpv says to the test too what it does.
    private struct Cinema {
        let folder: String
        let programs: [Peer]

        /// The ids of the players that were started, each the name of its socket.
        var players: [Int32] {
            let names = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
            return names.compactMap { Int32($0) }.sorted()
        }

        func awaitPlayers(_ count: Int) async throws {
            for _ in 0..<500 {
                if players.count == count { break }
                try await Task.sleep(for: .milliseconds(20))
            }
            try #require(players.count == count)
        }

        func meter() throws -> PlayerMeter {
            try PlayerMeter(paths: players.map { "\(folder)/\($0)" })
        }

        /// Waits until the players are so close; answers how far they are apart.
        func skew(below most: Duration) throws -> Duration? {
            let meter = try meter()
            var skew: Duration?
            for _ in 0..<20 {
                skew = try meter.skew() ?? skew
                if let skew, skew < most { return skew }
            }
            return skew
        }
    }

    private func withCinema(
        _ program: String,
        _ arguments: [String] = [],
        _ body: (Cinema) async throws -> Void
    ) async throws {
        try await withUser { environment in
            var template = Array("/tmp/huddle-cinema-XXXXXX".utf8CString)
            _ = try #require(mkdtemp(&template))
            let folder = String(
                decoding: template.dropLast().map(UInt8.init(bitPattern:)),
                as: UTF8.self
            )
            defer { try? FileManager.default.removeItem(atPath: folder) }
            let bin = "\(folder)/bin"
            try FileManager.default.createDirectory(
                atPath: bin,
                withIntermediateDirectories: false
            )
            let mpv = try #require(TestFilm.find("mpv"))
            let script = "#!/bin/sh\nexec '\(mpv)' --input-ipc-server='\(folder)'/$$ \"$@\"\n"
            try script.write(toFile: "\(bin)/mpv", atomically: false, encoding: .utf8)
            try FileManager.default.setAttributes(
                [.posixPermissions: 0o700],
                ofItemAtPath: "\(bin)/mpv"
            )
            let path = ProcessInfo.processInfo.environment["PATH"] ?? "/usr/bin:/bin"
            let environment = environment.merging(
                ["PATH": "\(bin):\(path)", "HUDDLE_PLAYER": "headless"]
            ) { $1 }
            let programs = try ["ada", "bob"].map {
                try Peer($0, program, arguments, environment: environment)
            }
            defer { for program in programs { program.stop() } }
            for program in programs { try await program.hears("ready") }
            try await body(Cinema(folder: folder, programs: programs))
        }
    }

    private func isGone(_ process: Int32) async throws -> Bool {
        for _ in 0..<500 {
            guard kill(process, 0) == 0 else { return true }
            try await Task.sleep(for: .milliseconds(20))
        }
        return false
    }

    @Test(
        "seed 001: two programs, one film, in step beside messages; no mpv outlives its program — P16"
    )
    func seed001() async throws {
        try await withCinema("SeedSamples") { cinema in
            let (ada, bob) = (cinema.programs[0], cinema.programs[1])
            ada.tell("start")
            // Each has a copy of its own, which lies elsewhere.
            let copy = "\(cinema.folder)/copy.mkv"
            try FileManager.default.copyItem(atPath: TestFilm.path, toPath: copy)
            for (program, film) in [(ada, TestFilm.path), (bob, copy)] {
                try await program.hears("Active participants: 2")
                program.tell("listen")
                program.tell(film)
            }
            try await cinema.awaitPlayers(2)
            let skew = try #require(try cinema.skew(below: .milliseconds(40)))
            print("two programs' players: \(skew) apart")
            #expect(skew < .milliseconds(40))

            ada.tell("wave")
            try await bob.expect("Received wave")
            bob.tell("seek")
            try await ada.expect("jump by another")
            bob.tell("pause")
            try await ada.expect("rate 0.0 by another")
            let meter = try cinema.meter()
            for _ in 0..<100 {
                if try meter.values(of: "pause").allSatisfy({ $0?.flag == true }) { break }
                try await Task.sleep(for: .milliseconds(50))
            }
            #expect(try meter.values(of: "pause").map { $0?.flag } == [true, true])

            let rates = bob.lines.filter { $0.hasPrefix("rate") }
            #expect(rates == ["rate 1.0 by me", "rate 0.0 by me"])

            // One is killed, the other lets go of its player.
            let players = cinema.players
            ada.kill9()
            bob.tell("close")
            for player in players { #expect(try await isGone(player), "mpv \(player) is left") }
        }
    }

    @Test("seed 002: the campaign's film plays for both")
    func seed002() async throws {
        let film = URL(fileURLWithPath: TestFilm.path)
        let campaign = ["video_url=\(film.absoluteString)", "video_title=Feature"]
        try await withCinema("Seed002", campaign) { cinema in
            cinema.programs[0].tell("play")
            for program in cinema.programs { try await program.hears("state joined") }
            cinema.programs[1].tell("roll")
            for program in cinema.programs { try await program.expect("plays") }
        }
    }
}
