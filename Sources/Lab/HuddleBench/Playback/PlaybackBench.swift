import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleMedia
import MeshNet
import MeshSimulator
import MeshWire

/// `huddle bench playback`: real players, each of a process of its own, and a meter that only looks at them.
///
/// The bars are those of `50-journal-and-playback.md` B12.
@MainActor
struct PlaybackBench {
    let isJSON: Bool
    let keepsFolder: Bool
    /// How many watch; a latecomer is one more.
    let viewerCount: Int
    /// How often each thing is tried.
    let trials: Int
    /// How long the players run beside each other.
    let duration: Duration

    func run() throws(Failure) -> Int32 {
        let folder = try makeTemporaryDirectory(in: "/tmp", prefix: "huddle-playback-")
        defer {
            if keepsFolder {
                Terminal.log("kept: \(folder)")
            } else {
                try? FileManager.default.removeItem(atPath: folder)
            }
        }
        let film = try makeFilm(in: folder)
        try measure("", film, folder, fault: "")
        try measure(
            ", far",
            film,
            folder,
            fault: "delay 20ms jitter 5ms loss 5%"
        )
        try crowd(film, folder)
        return ExitCode.success
    }

    /// 20 minutes at 30 frames a second, with a key frame only every 8 s.
    private func makeFilm(in folder: String) throws(Failure) -> String {
        let film = "\(folder)/film.mkv"
        let command: [String] =
            ["ffmpeg", "-v", "error", "-nostdin", "-f", "lavfi", "-i"]
            + ["testsrc2=size=320x180:rate=30", "-f", "lavfi", "-i"]
            + ["sine=frequency=440:beep_factor=4:sample_rate=48000", "-t", "1200"]
            + ["-c:v", "libx264", "-preset", "ultrafast", "-g", "250", "-keyint_min", "250"]
            + ["-sc_threshold", "0", "-pix_fmt", "yuv420p", "-c:a", "aac", film]
        let launch: ProcessLaunch = ProcessLaunch(
            command,
            environment: wholeEnvironment(),
            errors: .descriptor(2)
        )
        guard (try? ChildProcess(launch))?.wait().status == 0 else {
            throw Failure(
                "bench",
                "cannot generate the test video: ffmpeg is missing or failed",
                hint: "install ffmpeg (on Debian: sudo apt install ffmpeg)",
                exit: ExitCode.unsupported
            )
        }
        return film
    }

    // MARK: Side by side

    private func measure(
        _ words: String,
        _ film: String,
        _ folder: String,
        fault: String
    ) throws(Failure) {
        let place = "\(folder)/\(fault.isEmpty ? "near" : "far")"
        makeDirectories(place)
        let audience = try Audience(of: viewerCount, film: film, below: place, fault: fault)
        defer { audience.end() }
        let meter = try audience.meter()
        do throws(PlayerMeter.Silent) {
            try starts(audience, meter, words, isFar: !fault.isEmpty)
            try jumps(audience, meter, words, isFar: !fault.isEmpty)
        } catch {
            throw Failure(error)
        }
        guard fault.isEmpty else { return }
        try meterError(audience)
        try Mishaps(audience: audience) { show($0, $1, $2, $3, digits: $4) }.run()
    }

    private func starts(
        _ audience: Audience,
        _ meter: PlayerMeter,
        _ words: String,
        isFar: Bool
    ) throws(PlayerMeter.Silent) {
        var (skews, sameFrames) = (FigureSamples(), 0)
        var (plays, pauses) = (FigureSamples(), FigureSamples())
        for trial in 0..<trials {
            audience.listen()
            let viewers = audience.viewers
            let (one, other) = (trial % viewers.count, (trial + 1) % viewers.count)
            plays.values.append(try react(meter, viewers[one], "play", other, isPaused: false))
            rest(.seconds(1))
            skews.values.append(try meter.skew()?.milliseconds ?? .infinity)
            pauses.values.append(try react(meter, viewers[other], "pause", one, isPaused: true))
            rest(.milliseconds(300))
            let frames = try meter.frames()
            if frames[0] != nil, Set(frames).count == 1 { sameFrames += 1 }
        }
        let goal = isFar ? "≤ 5" : "≤ 3"
        show("skew after a start\(words), median", skews.percentile(50), "ms", "")
        show("skew after a start\(words), p95", skews.percentile(95), "ms", goal)
        let reaction = isFar ? "" : "≤ 40"
        show("another's player starts after\(words), p95", plays.percentile(95), "ms", reaction)
        show("another's player stops after\(words), p95", pauses.percentile(95), "ms", reaction)
        show(
            "same frame when paused\(words)",
            Double(sameFrames),
            "of \(trials)",
            "all",
            digits: 0
        )
        audience.viewers[0].say("play")
        rest(.seconds(2))
        _ = try meter.takeTouches()
        let processorTime = audience.processorTime
        var steady = FigureSamples()
        let begin = SystemClock.now()
        let end = begin + duration
        while SystemClock.now() < end {
            audience.listen()
            steady.values.append(try meter.skew()?.milliseconds ?? .infinity)
        }
        show("skew while running\(words), p95", steady.percentile(95), "ms", goal)
        show("skew while running\(words), most", steady.percentile(100), "ms", "≤ 15")
        let share =
            (audience.processorTime - processorTime)
            / ((SystemClock.now() - begin).milliseconds / 1000)
        let touches = try meter.takeTouches().max() ?? 0
        show(
            "commands to a player meanwhile\(words)",
            Double(touches),
            "",
            "≤ 10 in 10 min",
            digits: 0
        )
        let cores = share / Double(audience.viewers.count) * 100
        show("own processor time while running\(words)", cores, "% of a core", "≤ 2")
    }

    /// What the meter sees between a player and itself.
    private func meterError(_ audience: Audience) throws(Failure) {
        let meter = try audience.meter(of: [audience.viewers[0], audience.viewers[0]])
        do {
            let skew = try meter.skew()?.milliseconds
            show("a player beside itself, by the meter", skew ?? .infinity, "ms", "", digits: 2)
        } catch {
            throw Failure(error)
        }
    }

    /// Seconds from a wish to be elsewhere until all run there side by side.
    private func jumps(
        _ audience: Audience,
        _ meter: PlayerMeter,
        _ words: String,
        isFar: Bool
    ) throws(PlayerMeter.Silent) {
        var (reactions, times) = (FigureSamples(), FigureSamples())
        for trial in 0..<min(trials, 20) {
            _ = try meter.takeTouches()
            let start = SystemClock.now()
            audience.viewers[trial % audience.viewers.count].say("seek \(300 + trial * 20)")
            let other = (trial + 1) % audience.viewers.count
            let moved = try meter.awaitSeek(of: other, within: .seconds(5))
            reactions.values.append(moved.map { ($0 - start).milliseconds } ?? .infinity)
            _ = try meter.awaitPause(false, of: other, within: .seconds(5))
            times.values.append(try meter.secondsUntilNear(20, since: start))
        }
        let goal = isFar ? "" : "≤ 40"
        show("another's player seeks after\(words), p95", reactions.percentile(95), "ms", goal)
        show(
            "elsewhere in the film, together again after\(words), p95",
            times.percentile(95),
            "s",
            "≤ 0.6",
            digits: 2
        )
    }

    /// Milliseconds from one viewer's wish to what another's player does; infinite if it does not.
    private func react(
        _ meter: PlayerMeter,
        _ viewer: Viewer,
        _ wish: String,
        _ other: Int,
        isPaused: Bool
    ) throws(PlayerMeter.Silent) -> Double {
        _ = try meter.takeTouches()
        let start = SystemClock.now()
        viewer.say(wish)
        return try meter.awaitPause(isPaused, of: other, within: .seconds(5)).map {
            ($0 - start).milliseconds
        } ?? .infinity
    }

    // MARK: Four viewers

    /// All press a key at once, again and again; after 300 ms they agree, and nothing happens any more.
    private func crowd(_ film: String, _ folder: String) throws(Failure) {
        makeDirectories("\(folder)/crowd")
        let audience = try Audience(of: 4, film: film, below: "\(folder)/crowd", fault: "")
        defer { audience.end() }
        let meter = try audience.meter()
        var (agreed, quiet) = (0, 0)
        var chance = SeededGenerator(seed: 1)
        do throws(PlayerMeter.Silent) {
            for _ in 0..<trials * 4 {
                audience.listen()
                for viewer in audience.viewers {
                    viewer.say(chance.next() % 2 == 0 ? "play" : "pause")
                    rest(.microseconds(Int64(chance.next() % 12_500)))
                }
                rest(.milliseconds(300))
                let states = try meter.values(of: "pause").map { $0?.flag }
                if Set(states).count == 1 { agreed += 1 }
                _ = try meter.takeTouches()
                rest(.milliseconds(300))
                // A late start is made good by a change of speed, which is no answer to a key.
                if try meter.takeTouches(countingSpeeds: false).max() == 0 { quiet += 1 }
            }
        } catch {
            throw Failure(error)
        }
        let total = "of \(trials * 4)"
        show("four press at once: agreed after 300 ms", Double(agreed), total, "all", digits: 0)
        show(
            "four press at once: no start, stop or seek later",
            Double(quiet),
            total,
            "all",
            digits: 0
        )
    }

    private func show(
        _ name: String,
        _ figure: Double,
        _ unit: String,
        _ goal: String,
        digits: Int = 1
    ) {
        BenchRow(
            name: name,
            figure: figure,
            unit: unit,
            limit: nil,
            goal: goal.isEmpty ? nil : goal,
            digits: digits
        )
        .show(asJSON: isJSON)
    }
}

extension PlayerMeter {
    /// Seconds from `start` until the players run within `limit` ms of each other; infinite after half a minute.
    func secondsUntilNear(_ limit: Double, since start: Instant) throws(Silent) -> Double {
        while SystemClock.now() - start < .seconds(30) {
            let begin = SystemClock.now()
            if let skew = try skew(for: .milliseconds(250)), skew.milliseconds <= limit {
                return (begin - start).milliseconds / 1000
            }
        }
        return .infinity
    }
}

/// Waits on this thread.
func rest(_ time: Duration) {
    usleep(UInt32(time.wholeNanoseconds / 1000))
}

extension Failure {
    init(_ error: PlayerMeter.Silent) {
        self.init("bench", "the player of viewer \(error.player + 1) exited")
    }
}
