import Foundation
import Huddle
import HuddleClient
import HuddleMedia
import TestSupport
import Testing

/// Coordinated playback between sample programs, each with a real mpv.
@Suite(.enabled(if: TestFilm.isPossible, "skipped: mpv or ffmpeg is missing"), .serialized)
struct PlaybackTests {
    @Test(
        "players stay synchronized alongside messages, and no mpv outlives its owner",
        arguments: SampleMode.allCases
    )
    func tour(_ mode: SampleMode) async throws {
        let folder = try makeSampleFolder()
        defer { try? FileManager.default.removeItem(atPath: folder) }
        // The same film at another path must count as the same item.
        let copy = "\(folder)/copy.mkv"
        try FileManager.default.copyItem(atPath: TestFilm.path, toPath: copy)

        try await withSample("tour", mode, environment: wrapPlayer(in: folder)) { ada, bob in
            ada.tell("start Fossils")
            for peer in [ada, bob] { try await peer.hears("visitors 2") }
            // A new item is paused for a moment, and a player that joins just then follows that.
            for (peer, path) in [(ada, TestFilm.path), (bob, copy)] {
                peer.tell("play \(path)")
                try await peer.expect("playing")
            }

            let players = try FileManager.default.contentsOfDirectory(atPath: folder)
                .compactMap { pid_t($0) }
            try #require(players.count == 2)
            let meter = try PlayerMeter(paths: players.map { "\(folder)/\($0)" })
            try await waitUntil("the players are less than 40 ms apart") {
                try meter.skew().map { $0 < .milliseconds(40) } ?? false
            }

            ada.tell("ask Is it real?")
            try await bob.expect(#"question ["en": "Is it real?"]"#)
            bob.tell("seek")
            try await ada.expect("jump remote")
            try await waitUntil("both players have reached the new position") {
                try meter.values(of: "time-pos").allSatisfy { ($0?.double ?? 0) >= 40 }
            }
            bob.tell("pause")
            try await ada.expect("rate remote 0.0")
            try await bob.hears("rate local 0.0")
            try await waitUntil("both players are paused") {
                try meter.values(of: "pause").allSatisfy { $0?.flag == true }
            }
            let rates = bob.lines.filter { $0.hasPrefix("rate") }
            #expect(rates == ["rate local 1.0", "rate local 0.0"])

            // One program is killed; the other releases its player and keeps running.
            ada.kill9()
            bob.tell("close")
            try await waitUntil("both players have exited") {
                players.allSatisfy { kill($0, 0) != 0 }
            }
        }
    }

    @Test("the film that an activity names plays for all", arguments: [SampleMode.swift5, .swift6])
    func kiosk(_ mode: SampleMode) async throws {
        let film = URL(fileURLWithPath: TestFilm.path).absoluteString
        try await withSample("kiosk", mode) { ada, bob in
            ada.tell("select \(film)")
            for peer in [ada, bob] {
                try await peer.hears("exhibit \(film)")
                try await peer.hears("session joined")
            }
            bob.tell("play")
            for peer in [ada, bob] { try await peer.expect("playing") }
        }
    }

    /// Returns an environment in which each mpv listens on a socket named after its process ID.
    private func wrapPlayer(in folder: String) throws -> [String: String] {
        let mpv = try #require(TestFilm.find("mpv"))
        let script = "#!/bin/sh\nexec '\(mpv)' --input-ipc-server='\(folder)'/$$ \"$@\"\n"
        try script.write(toFile: "\(folder)/mpv", atomically: false, encoding: .utf8)
        try #require(chmod("\(folder)/mpv", 0o700) == 0)
        let path = ProcessInfo.processInfo.environment["PATH"] ?? "/usr/bin:/bin"
        return ["PATH": "\(folder):\(path)"]
    }

    /// Polls for a state of mpv that the samples cannot report.
    private func waitUntil(
        _ expectation: Comment,
        sourceLocation: SourceLocation = #_sourceLocation,
        _ condition: () throws -> Bool
    ) async throws {
        let deadline = ContinuousClock.now + .seconds(20)
        while try !condition() {
            try #require(
                ContinuousClock.now < deadline,
                expectation,
                sourceLocation: sourceLocation
            )
            try await Task.sleep(for: .milliseconds(20))
        }
    }
}
