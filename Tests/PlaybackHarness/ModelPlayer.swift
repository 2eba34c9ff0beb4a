import MeshTimeline
package import MeshPlayback
package import MeshWire

/// A player in virtual time that behaves as mpv was measured to (`50-journal-and-playback.md` B5, B7).
///
/// It takes the commands of a real one and reports what a real one would, when that would arrive. It shows no
/// picture: ``place(at:)`` says where it is, which nothing that controls it may ask.
package struct ModelPlayer: Sendable {
    /// What its item and the machine under it are like.
    package struct Traits: Hashable, Sendable {
        /// The length of a frame in nanoseconds; 0 for sound alone.
        package var frame: Int64 = 33_366_667
        /// How long the item runs, in nanoseconds.
        package var duration: Int64 = 1_200_000_000_000
        /// Whether it goes where it is sent; what is live does not.
        package var isSeekable = true
        /// How long it takes to load the item.
        package var loading = Duration.milliseconds(30)
        /// How long a seek takes as it stands.
        package var restart: ClosedRange<Duration> = .milliseconds(16) ... .milliseconds(27)
        /// How long a seek takes as it runs.
        package var runningRestart = Duration.milliseconds(85)
        /// How late a report may come; most come within half a millisecond.
        package var latestReport = Duration.milliseconds(16)
        /// Whether all reports are as late as may be but each third, which comes some milliseconds earlier, and now
        /// and then another: so mpv tells of a film of 30 frames a second.
        package var isBeating = false
        /// How much faster its sound device runs than the machine's clock, in millionths.
        package var drift = 0.0

        package init() {}
    }

    private enum Motion: Sendable {
        case empty
        /// It shows nothing new until then: it loads or seeks.
        case busy(until: Instant, target: Int64, isNew: Bool)
        /// It stands; told to run after a seek, it shows the next frame at once.
        case standing(isSought: Bool)
        /// It was at a position at an instant, and goes on from there.
        case running(from: Int64, since: Instant)
        case ended
    }

    /// What its item and the machine under it are like; a change holds for what it does next.
    package var traits: Traits
    /// What it was told to do, in order.
    package private(set) var commands: [(command: PlayerCommand, at: Instant)] = []
    /// The frame that is shown, as a position in nanoseconds.
    package private(set) var frame: Int64 = 0
    private var motion = Motion.empty
    private var isPaused = true
    private var rate = Timeline.normalRate
    private var reports: [(report: PlayerReport, at: Instant)] = []
    private var waiting: [PlayerCommand] = []
    private var frozenUntil: Instant?
    private var lastReport = Instant.zero
    private var beat = 0
    private var generator: SeededGenerator

    /// A player that has nothing on.
    package init(_ traits: Traits = Traits(), generator: SeededGenerator) {
        self.traits = traits
        self.generator = generator
    }

    // MARK: What happens to it

    /// It begins to load its item anew.
    package mutating func load(now: Instant) {
        (isPaused, rate, reports, waiting) = (true, Timeline.normalRate, [], [])
        motion = .busy(until: now + traits.loading, target: 0, isNew: true)
    }

    /// Does what it is told, once it can.
    package mutating func perform(_ command: PlayerCommand, now: Instant) {
        commands.append((command, now))
        guard frozenUntil == nil else { return waiting.append(command) }
        take(command, now: now)
    }

    /// Stops its process for a while, as SIGSTOP and SIGCONT do: it goes on from where it was.
    package mutating func freeze(for duration: Duration, now: Instant) {
        settle(now: now)
        let end = now + duration
        if let place = place(at: now), isRunning { motion = .running(from: place, since: end) }
        if case .busy(let until, let target, let isNew) = motion {
            motion = .busy(until: until + duration, target: target, isNew: isNew)
        }
        for index in reports.indices where reports[index].at > now { reports[index].at = end }
        frozenUntil = end
    }

    // MARK: What it does

    /// Appends what it has reported by `now`, and answers when there is more.
    package mutating func poll(
        now: Instant,
        into reports: inout [(report: PlayerReport, at: Instant)]
    ) -> Instant? {
        if let frozenUntil {
            guard now >= frozenUntil else { return frozenUntil }
            thaw(at: frozenUntil)
        }
        while let next = nextEvent, next <= now { happen(at: next) }
        while let first = self.reports.first, first.at <= now {
            reports.append(self.reports.removeFirst())
        }
        guard let next = nextEvent else { return self.reports.first?.at }
        return min(next, self.reports.first?.at ?? next)
    }

    /// Where it is: between two frames if it runs; `nil` as long as it shows nothing or seeks.
    package func place(at now: Instant) -> Int64? {
        switch motion {
        case .empty, .busy: nil
        case .standing, .ended: frame
        case .running(let position, let since):
            position + Int64(Double(max(now - since, .zero).wholeNanoseconds) * speed)
        }
    }

    /// Whether it runs.
    package var isRunning: Bool { if case .running = motion { true } else { false } }

    private var speed: Double { Double(max(rate, 1)) / 1e6 * (1 + traits.drift / 1e6) }

    /// How far apart what it reports lies in the item.
    private var step: Int64 {
        // Sound alone is reported ten times a second, and a screen shows 60 frames a second.
        guard traits.frame > 0 else { return Int64(rate) * 100 }
        let frames = Int64(rate) * 16_667 / 1000 / traits.frame
        return traits.frame * max(frames, 1)
    }

    private mutating func take(_ command: PlayerCommand, now: Instant) {
        settle(now: now)
        switch command {
        case .pause:
            isPaused = true
            guard let place = place(at: now), isRunning else { return }
            motion = .standing(isSought: false)
            guard traits.frame == 0 else { return }
            frame = place
            report(.position(frame), at: now + .microseconds(400))
        case .resume:
            isPaused = false
            guard case .standing(let isSought) = motion else { return }
            run(from: isSought ? frame + traits.frame : frame, now: now)
        case .rate(let rate):
            let place = place(at: now)
            self.rate = rate
            if case .running = motion, let place { motion = .running(from: place, since: now) }
        case .seek(let position, _):
            guard traits.isSeekable else { return }
            let isRunning = isRunning
            if case .empty = motion { return }
            let time =
                isRunning ? traits.runningRestart : generator.duration(in: traits.restart)
            motion = .busy(until: now + time, target: max(position, 0), isNew: false)
            reports = []
        }
    }

    private mutating func run(from position: Int64, now: Instant) {
        motion = .running(from: position, since: now)
        frame = position
        if traits.frame > 0 { report(.position(frame), at: now) }
    }

    /// When something happens to it by itself.
    private var nextEvent: Instant? {
        switch motion {
        case .empty, .standing, .ended: nil
        case .busy(let until, _, _): until
        case .running(let position, let since):
            since + .nanoseconds(Int64(Double(min(nextFrame, traits.duration) - position) / speed))
        }
    }

    private var nextFrame: Int64 { (frame / step + 1) * step }

    private mutating func happen(at now: Instant) {
        switch motion {
        case .empty, .standing, .ended: break
        case .busy(_, let target, let isNew):
            if isNew {
                let (duration, isSeekable) = (traits.duration, traits.isSeekable)
                report(
                    .loaded(
                        duration: isSeekable ? duration : 0,
                        frame: traits.frame,
                        isSeekable: isSeekable
                    ),
                    at: now
                )
            }
            // The first frame that is not more than 5 ms before the target.
            let length = max(traits.frame, 1)
            let first = (max(target - 5_000_000, 0) + length - 1) / length * length
            frame = traits.frame == 0 ? target : first
            frame = min(frame, max(traits.duration - traits.frame, 0))
            motion = .standing(isSought: true)
            report(.restarted, at: now)
            report(.position(frame), at: now + .microseconds(300))
            if !isPaused { run(from: frame, now: now) }
        case .running:
            guard nextFrame < traits.duration else {
                frame = max(traits.duration - traits.frame, 0)
                (motion, isPaused) = (.ended, true)
                return report(.ended, at: now)
            }
            frame = nextFrame
            if traits.isBeating { return reportInBeat(now) }
            // Most reports are prompt; some wait for the screen.
            let isPrompt = generator.happens(0.85)
            let latest =
                isPrompt ? min(.microseconds(500), traits.latestReport) : traits.latestReport
            report(.position(frame), at: now + generator.duration(in: .zero...latest))
        }
    }

    private mutating func reportInBeat(_ now: Instant) {
        beat += 1
        let isEarly = beat.isMultiple(of: 3) || generator.happens(0.03)
        // How early goes up slowly, and begins anew.
        let part = isEarly ? 1 - Double(beat % 150) / 150 : 1
        report(.position(frame), at: now + traits.latestReport * part)
    }

    /// Lets all happen that is due, before something else does.
    private mutating func settle(now: Instant) {
        while let next = nextEvent, next <= now { happen(at: next) }
    }

    private mutating func report(_ report: PlayerReport, at arrival: Instant) {
        lastReport = max(lastReport, arrival)
        reports.append((report, lastReport))
    }

    private mutating func thaw(at now: Instant) {
        frozenUntil = nil
        for command in waiting { take(command, now: now) }
        waiting = []
    }
}
