import HuddleClient
import MeshTimeline
import Foundation
import Huddle
package import MeshNet
package import MeshPlayback
package import MeshWire

/// A real player: mpv, driven over its JSON IPC (`50-journal-and-playback.md` B7).
///
/// It lives on a loop that it shares with whoever drives it, who therefore calls it by `assumeIsolated`, with no
/// hop between a deadline and the command that is due. What mpv says comes back as ``Output`` on that thread,
/// stamped as it was read. One crash is put right by starting it anew with the same item; another within
/// ``crashPause`` is an error. Letting go of the player ends mpv, as ``end()`` does.
package actor MPVPlayer {
    /// What the player tells.
    package enum Output: Hashable, Sendable {
        /// What a follower needs to know.
        case report(PlayerReport)
        /// A person pressed a key in its window.
        case key(PlayerKey)
        /// A person typed a chat message in its window.
        case chat(String)
        /// A person used its seek bar, or another control that seeks; it is now at this position.
        case userSeek(Int64)
        /// It has stopped answering, or answers again.
        case responsive(Bool)
        /// Its volume, in percent, or whether it is muted changed by a key.
        case volume(Double, isMuted: Bool)
        /// It does not play, for this reason; another ``load(_:)`` may help.
        case failed(PlayerError)
    }

    /// What a request that waits for its answer was for.
    enum Purpose: Hashable, Sendable {
        case version
        case load
        case seek
        /// A property of the item that was just loaded.
        case fact(Fact)
        /// The position of a frame that stands.
        case position
        /// Whether there is anything left to play.
        case end
        case bindings
        /// Where a seek has ended.
        case landing
        /// One of the ``ProgressMonitor``'s properties.
        case probe(String)
        /// A controlled property, read after so many of our own changes.
        case control(String, after: Int)
        /// A round trip after a failed load, during which the log messages with the cause arrive.
        case failure(entry: Int64, reason: String)
    }

    /// What is asked about an item before it is reported.
    enum Fact: String, CaseIterable, Hashable, Sendable {
        case duration
        case framesPerSecond = "container-fps"
        case isCover = "current-tracks/video/albumart"
        case isSeekable = "seekable"
        case isPartlySeekable = "partially-seekable"
        case format = "file-format"
    }

    /// How far an item or a seek has come; mpv reports positions that are wishes until it is done.
    enum Progress: Hashable, Sendable {
        /// There is nothing to show.
        case empty
        /// Asked for and not accepted yet.
        case asked
        /// Accepted; the next restart is the one that counts.
        case underway
        /// The frame is shown.
        case shown
        /// A seek that nobody here asked for is under way.
        case foreign(isByUser: Bool)
    }

    /// The thread that it lives on.
    package nonisolated let loop: EventLoop
    /// What it was started with.
    package nonisolated let options: PlayerOptions

    /// The loop's thread.
    package nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    private let hear: @Sendable (Output, Instant) -> Void
    private let environment: [String: String]

    private var process: ChildProcess?
    private var socket: UnixConnection?
    private var registration: LoopRegistration?
    var connection = MPVConnection()
    var pending: [Int64: Purpose] = [:]

    /// What is on, to come back to after a crash.
    var source: PlayerSource?
    var progress = Progress.empty
    /// The number of the item in mpv's list, from its answer; events of others are late.
    var entry: Int64 = 0
    var startedEntry: Int64 = 0
    var facts: [Fact: JSON] = [:]
    /// Whether the restart came before the facts.
    var isRestartHeld = false
    /// The network error that mpv logged for the current item, if any.
    var loggedError: PlayerError?
    /// The last error message that mpv logged.
    var lastMessage: String = ""
    /// Whether the connection to the item's server has failed since the last seek.
    var hasNetworkError: Bool = false
    /// What it was told last, and how often it was told.
    var isPaused = true
    var speed: Double = 1
    var controlCount: Int = 0
    /// The target of our last seek, and when that ended.
    var seekTarget: Int64?
    var restartedAt: Instant = .zero
    /// How many seconds before its target a seek starts to read, in a file without an index.
    var seekOffset: Int = 0
    var window: PlayerWindow = PlayerWindow()
    var monitor: ProgressMonitor = ProgressMonitor()
    /// Whether it is ending because its user wants that.
    var isQuitting: Bool = false
    private var isResponsive: Bool = true
    private var timer: LoopTimer?
    /// Whether it has nothing to play, as was told.
    var isStalled = false
    /// The position that was told last, since the last restart.
    var position: Int64?
    var volume = 100.0
    var isMuted = false
    /// Whether it is at its end, where mpv stops by itself.
    var isAtEnd = false
    private var hasPitchCorrection = false
    private var isWriting = false
    private var isGreeted = false
    private var lastCrash: Instant?

    /// Within this time a second crash is no accident.
    package static let crashPause = Duration.seconds(300)
    /// Positions are accurate to a microsecond on their way to mpv and back.
    static let nanoseconds = 1e9

    /// Starts mpv; call it on the loop's thread, whose end is mpv's too.
    ///
    /// - Parameters:
    ///   - options: Its looks.
    ///   - loop: Where it lives.
    ///   - environment: What mpv finds in its environment.
    ///   - hear: Called on the loop's thread with what it tells and when that came.
    /// - Throws: ``PlayerError/playerNotFound(program:)`` or ``PlayerError/system(_:)``; that it is too old comes
    ///   as ``Output/failed(_:)``.
    package init(
        options: PlayerOptions = PlayerOptions(),
        on loop: EventLoop,
        environment: [String: String] = ProcessInfo.processInfo.environment,
        hear: @escaping @Sendable (Output, Instant) -> Void
    ) async throws(PlayerError) {
        self.options = options
        self.loop = loop
        self.environment = environment
        self.hear = hear
        try start()
    }

    isolated deinit {
        if let timer { loop.remove(timer) }
        stop {}
    }

    /// The process id of mpv, if there is one.
    package var processID: Int32? { process?.id }

    // MARK: The process

    private func start() throws(PlayerError) {
        let (process, socket) = try MPVProcess.start(options, environment: environment)
        self.process = process
        self.socket = socket
        connection = MPVConnection()
        pending = [:]
        (isGreeted, isWriting, hasPitchCorrection) = (false, false, false)
        (isAtEnd, isStalled) = (false, false)
        progress = .empty
        (entry, startedEntry) = (0, 0)
        (window, monitor, isQuitting, lastMessage) = (PlayerWindow(), ProgressMonitor(), false, "")
        do {
            registration = try loop.register(socket.descriptor) { [weak self] _ in
                self?.assumeIsolated { $0.receive() }
            }
        } catch {
            stop {}
            throw .system("\(error)")
        }
        ask(["get_property", "mpv-version"], for: .version)
        ask(["request_log_messages", "warn"])
        for (number, property) in Self.observed.enumerated() {
            ask(["observe_property", .count(number + 1), .string(property)])
        }
        ask(["get_property", "input-bindings"], for: .bindings)
        // Not an option, because a build without Lua would refuse to start.
        ask(["set_property", "ytdl", false])
        tick()
    }

    private static let observed = [
        "time-pos", "pause", "speed", "eof-reached", "paused-for-cache", "volume", "mute",
        "duration",
    ]

    private func tick() {
        guard process != nil else { return }
        let now: Instant = loop.now
        if isGreeted, monitor.takeProbe(isPlaying: !isPaused && progress == .shown, now: now) {
            for name in ProgressMonitor.properties {
                ask(["get_property", .string(name)], for: .probe(name))
            }
        }
        if monitor.isResponsive(now: now) != isResponsive {
            isResponsive.toggle()
            tell(.responsive(isResponsive), now)
        }
        updateWindow { $0.removeExpiredLines(now: now) }
        let timer: LoopTimer =
            timer ?? loop.makeTimer { [weak self] in self?.assumeIsolated { $0.tick() } }
        self.timer = timer
        loop.arm(timer, at: now + .milliseconds(100))
    }

    @discardableResult
    func updateWindow<Result>(_ change: (inout PlayerWindow) -> Result) -> Result {
        defer { for command in window.takeCommands() { ask(command) } }
        return change(&window)
    }

    /// Has the loop say when a socket that was full takes more.
    private func watch(writing: Bool) {
        guard writing != isWriting, let registration else { return }
        isWriting = writing
        // A descriptor that cannot be watched any more is closed, which is read next.
        try? loop.modify(registration, readable: true, writable: writing)
    }

    private func receive() {
        guard let socket else { return }
        let now = loop.now
        if isWriting {
            socket.flush()
            watch(writing: socket.wantsToWrite)
        }
        let (bytes, isClosed) = socket.receiveBytes()
        for message in connection.receive(bytes, now: now) { handle(message, now) }
        // What was handled may have ended it.
        if isClosed, self.socket === socket { died(now) }
    }

    /// It is gone, or has closed its socket, which comes to the same.
    private func died(_ now: Instant) {
        let wasGreeted = isGreeted
        stop {}
        tell(.report(.lost), now)
        guard wasGreeted else { return fail(MPVProcess.diagnose(options, environment), now) }
        guard !isQuitting else {
            tell(.key(.request(.quit)), now)
            return fail(.playerDied(reason: "its window was closed"), now)
        }
        if let lastCrash, now - lastCrash < Self.crashPause {
            return fail(.playerDied(reason: lastMessage), now)
        }
        lastCrash = now
        do {
            try start()
            set("volume", .number(volume))
            set("mute", .bool(isMuted))
            if let source { open(source) }
        } catch {
            fail(error, now)
        }
    }

    func greeted(by version: String, _ now: Instant) {
        isGreeted = true
        // A build without a number is somebody's own, and new.
        guard let version = MPVVersion(version), version.isTooOld else { return }
        stop {}
        tell(.report(.lost), now)
        fail(.playerTooOld(version: version.text), now)
    }

    func fail(_ error: PlayerError, _ now: Instant) {
        progress = .empty
        tell(.failed(error), now)
    }

    func tell(_ output: Output, _ now: Instant) { hear(output, now) }

    /// Ends mpv, and returns once it has ended: after 3 s at most.
    package func end() async {
        await withCheckedContinuation { done in stop { done.resume() } }
    }

    private func stop(_ isDone: @escaping @Sendable () -> Void) {
        guard let process else { return isDone() }
        ask(["quit"])
        if let registration { loop.remove(registration) }
        (self.process, socket, registration) = (nil, nil, nil)
        _ = ProcessEnding(of: process, on: loop, isDone: isDone)
    }

    // MARK: Commands

    /// Has mpv do something; the answer matters if there is a purpose.
    func ask(_ command: [JSON], for purpose: Purpose? = nil) {
        let (number, line) = connection.request(.array(command))
        send(number, line, purpose)
    }

    func set(_ property: String, _ value: JSON) {
        let (number, line) = connection.set(property, to: value, now: loop.now)
        send(number, line, nil)
    }

    private func send(_ number: Int64, _ line: [UInt8], _ purpose: Purpose?) {
        // A player that reads nothing for 4 MiB is found dead when its socket is read next.
        guard let socket, socket.send(line: line) else { return }
        if let purpose { pending[number] = purpose }
        watch(writing: socket.wantsToWrite)
    }

    /// Does what a follower wants, at once.
    package func perform(_ command: PlayerCommand) {
        switch command {
        case .pause: pause(true)
        case .resume: pause(false)
        case .seek(let position, let isExact):
            guard source != nil else { return }
            progress = .asked
            (isRestartHeld, hasNetworkError, seekTarget) = (false, false, position)
            let seconds = JSON.number(Double(position) / Self.nanoseconds)
            ask(["seek", seconds, isExact ? "absolute+exact" : "absolute+keyframes"], for: .seek)
        case .rate(let rate):
            // The filter that keeps the pitch moves the player by milliseconds as it comes and goes, so it stays
            // out of corrections, which are within 5 %, and in at any rate that a person chose.
            let isChosen = abs(rate - Timeline.normalRate) > 60_000
            if isChosen != hasPitchCorrection {
                hasPitchCorrection = isChosen
                ask(["set_property", "audio-pitch-correction", .bool(isChosen)])
            }
            speed = Double(rate) / Double(Timeline.normalRate)
            control("speed", .number(speed))
        }
    }

    /// Sets a property that the user can change too.
    func control(_ property: String, _ value: JSON) {
        controlCount += 1
        ask(["set_property", .string(property), value])
    }

    private func pause(_ isPaused: Bool) {
        self.isPaused = isPaused
        control("pause", .bool(isPaused))
        // A player that a seek brought to the end tells it only to who asks.
        if !isPaused { ask(["get_property", "eof-reached"], for: .end) }
    }

    /// Opens an item: it stands at its beginning, at its own speed, once ``PlayerReport/restarted`` is told.
    ///
    /// - Throws: What ``init(options:on:environment:hear:)`` throws, if mpv has to be started anew.
    package func load(_ source: PlayerSource) throws(PlayerError) {
        lastCrash = nil
        self.source = source
        if process == nil { try start() }
        open(source)
    }

    private func open(_ source: PlayerSource) {
        pause(true)
        perform(.rate(Timeline.normalRate))
        progress = .asked
        facts = [:]
        isRestartHeld = false
        (loggedError, lastMessage, hasNetworkError, seekTarget, seekOffset) = (
            nil, "", false, nil, 0
        )
        ask(["set_property", "sub-files", .array(source.subtitles.map { .string($0.location) })])
        var local: [String: String] = ["hr-seek-demuxer-offset": "0"]
        // mpv's own readers follow a cue sheet from the web to files of this machine; FFmpeg's do not.
        if source.isRemote { local["demuxer"] = "lavf" }
        if source.isUntrusted {
            // A short read-ahead leaves the host's uplink to the guests that need it now.
            local.merge(["access-references": "no", "sub-demuxer": "lavf", "cache-secs": "20"]) {
                $1
            }
        }
        // Named arguments, because their order changed in mpv 0.38.
        let (number, line) = connection.request([
            "name": "loadfile", "url": .string(source.location),
            "options": .object(local.map { JSON.Member($0, .string($1)) }),
        ])
        send(number, line, .load)
    }

    /// Lets go of what is on.
    package func unload() {
        source = nil
        progress = .empty
        ask(["stop"])
    }

    /// Shows a line over the picture for 3 s; whatever it says, it is shown as it is.
    package func show(_ notice: String) {
        ask(["raw", "show-text", .string(SafeText.clean(notice, toBytes: 400)), 3000])
    }

    /// Adds lines to the overlay at the picture's left, for 10 s.
    package func overlay(_ lines: [String]) { updateWindow { $0.show(lines, now: loop.now) } }

    /// How loud it is, in percent; nobody else's affair.
    package func turn(to volume: Double, isMuted: Bool) {
        guard volume.isFinite else { return }
        self.volume = min(max(volume, 0), 130)
        self.isMuted = isMuted
        set("volume", .number(self.volume))
        set("mute", .bool(isMuted))
    }
}
