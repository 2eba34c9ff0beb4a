package import MeshTimeline
package import MeshWire

/// Makes one player show what everybody sees (`50-journal-and-playback.md` B5, B6).
///
/// It is told what the player has on (``load(_:)``), which timeline holds (``follow(_:now:)``), how the
/// session's clock goes and what the player says, and is then asked what is to be done (``poll(now:into:)``), also
/// when the instant comes that the last answer named.
///
/// It keeps no list of things to do. Each time it is asked it compares what the player shall do with what it was
/// told last, so that a timeline that says the same in other words, as after a change of the room's leader, moves
/// nothing.
package struct PlayerFollower: Sendable {
    /// Something to be done or told.
    package enum Output: Hashable, Sendable {
        /// For the player, at once and in order.
        case command(PlayerCommand)
        /// The player shows the frame of this revision and can start.
        case ready(revision: Position)
        /// The player has had nothing to play for a while, or plays again.
        case stalled(Bool)
        /// The player ran to the end of the item, by this revision.
        case ended(revision: Position)
        /// The player cannot be brought beside the others, or is there again; it is tried every few seconds.
        case outOfStep(Bool)
    }

    /// What holds for this participant alone; may change at any time.
    package struct Settings: Hashable, Sendable {
        /// How much later than the player knows one hears it: Bluetooth, a television.
        package var outputLatency: Duration
        /// How much later than in the others' copies everything comes in this one: another cut, a longer
        /// opening.
        package var offset: Duration

        package init(outputLatency: Duration = .zero, offset: Duration = .zero) {
            self.outputLatency = outputLatency
            self.offset = offset
        }
    }

    /// What the player does as it goes its own way.
    struct Wish: Sendable {
        var isRunning = false
        var rate = Timeline.normalRate
        /// Where to go first, in the player's own copy.
        var place: Int64?
    }

    /// What was told, so that it is told once.
    struct Told: Sendable {
        var ready: Position?
        var ended: Position?
        var isStalled = false
        var isOutOfStep = false
    }

    /// What holds for this participant alone.
    package var settings: Settings
    private var item: ItemID?
    private var followed: Timeline?
    var clock: ClockMap?
    var player = PlayerState()
    var wish = Wish()
    var told = Told()
    /// Whether the player did something else before it came to the timeline.
    var isNewcomer = true
    /// What the player runs on.
    var course: Course?
    /// The correction under way.
    var nudge: (rate: Int32, until: Instant)?
    var drift = DriftController()
    var starts = StartSchedule()
    var patience = Patience()
    /// Whether the player shows nothing new though it should.
    var isSilent = false
    private var stalls = StallWatch()
    var asleepSince: Instant?
    /// What ``poll(now:into:)`` is about to answer, and did answer.
    private var deadline: Instant?
    var outputs: [Output] = []

    package init(settings: Settings = Settings()) {
        self.settings = settings
    }

    /// What the player keeps to.
    var target: Timeline? { followed?.item == item ? followed : nil }

    // MARK: What it is told

    /// The player begins to load an item, or has none: until it is loaded there is nothing to say to it.
    package mutating func load(_ item: ItemID?) {
        let old = (item: self.item, target: target)
        self.item = item
        player = PlayerState()
        forget()
        retarget(from: old.target)
        // What was wanted before there was an item is wanted of the first.
        if old.item != nil { wish = Wish() }
    }

    /// What holds from now on; `nil` if the player goes its own way, as it goes now.
    ///
    /// That of another item than the player has on holds once it has that one.
    package mutating func follow(_ timeline: Timeline?, now: Instant) {
        let old = target
        followed = timeline
        retarget(from: old)
    }

    /// Has a player that follows nothing do what its user wants: play, pause, seek or run at another rate.
    ///
    /// An item that is not loaded yet does it then.
    package mutating func perform(_ intent: PlaybackOperation.Intent, now: Instant) {
        guard target == nil else { return }
        switch intent {
        case .play(let rate, _, _):
            wish.isRunning = true
            asleepSince = nil
            if let rate { wish.rate = Self.possible(rate) }
            if player.isAtEnd, wish.place == nil { wish.place = 0 }
        case .pause: wish.isRunning = false
        case .seek(let itemTime, _, _): wish.place = max(settings.own(itemTime), 0)
        case .rate(let rate): wish.rate = Self.possible(rate)
        default: break
        }
    }

    private static func possible(_ rate: Int32) -> Int32 {
        min(max(rate, Timeline.rates.lowerBound), Timeline.rates.upperBound)
    }

    /// How the session's clock goes; `nil` if nobody knows.
    package mutating func clockChanged(_ clock: ClockMap?, now: Instant) {
        self.clock = clock
    }

    /// The machine is about to sleep: the player stands until ``wake(now:)``, whatever it follows meanwhile.
    package mutating func sleep(now: Instant) { asleepSince = now }

    /// The machine has woken, or did not sleep after all: the player goes where the others are.
    package mutating func wake(now: Instant) {
        asleepSince = nil
        drift.doubt(now: now)
    }

    /// What the player said, and when it arrived.
    package mutating func handle(_ report: PlayerReport, at arrival: Instant) {
        notice(arrival)
        switch report {
        case .loaded(let duration, let frame, let isSeekable):
            let isNew = player.medium == nil
            player.medium = PlayerState.Medium(
                duration: duration,
                frame: frame,
                isSeekable: isSeekable
            )
            if isNew { starts = StartSchedule(frame: frame) }
        case .restarted:
            if let duration = player.restarted(at: arrival) { starts.restarted(after: duration) }
        case .position(let position):
            guard player.reported(position, at: arrival), player.isRunning else { return }
            if isSilent {
                isSilent = false
                drift.doubt(now: arrival)
            }
            drift.add(position, at: arrival)
        case .progressing:
            player.progressed(at: arrival)
            isSilent = false
        case .moved(let position):
            player.moved(to: position, at: arrival)
            leaveCourse()
        case .stalled(let isStarved):
            player.isStarved = isStarved
            if !isStarved { drift.doubt(now: arrival) }
        case .ended:
            player.ended(at: arrival)
            wish.isRunning = false
        case .lost:
            // It comes back with the item at its beginning.
            if target == nil { wish.place = wish.place ?? player.position }
            player = PlayerState()
            forget()
        }
    }

    // MARK: What it answers

    /// Appends what is to be done now, and answers when to ask again at the latest.
    package mutating func poll(now: Instant, into outputs: inout [Output]) -> Instant? {
        notice(now)
        deadline = nil
        if player.isLoaded {
            player.assume(now: now)
            if !rest(now: now) {
                if let target { keep(to: target, now: now) } else { goAlone(now: now) }
            }
            if let patience = player.patience { wait(until: patience) }
        }
        watchStalls(now: now)
        outputs += self.outputs
        self.outputs = []
        return deadline
    }

    /// How far the player is ahead of the others, as last measured while it runs.
    package var error: Duration? { drift.error }

    /// The position that the player shows, or was sent to, as the others count it, in nanoseconds: for a pause or
    /// a jump from there.
    package var position: Int64? {
        let place = target == nil ? wish.place : nil
        return (place ?? player.position ?? player.aim?.position).map(settings.common)
    }

    /// How far the player jumps as it starts, in nanoseconds: for ``PlaybackOperation/Intent/play(rate:firstFrame:isImmediate:)``.
    package var firstFrame: Int64 {
        let frames = Timeline.firstFrames
        return min(max(starts.jump, frames.lowerBound), frames.upperBound)
    }

    /// Asks to be asked again then, or earlier.
    mutating func wait(until instant: Instant) {
        deadline = min(deadline ?? instant, instant)
    }

    // MARK: Changes

    private mutating func retarget(from old: Timeline?) {
        switch (old, target) {
        case (nil, _?):
            isNewcomer = true
            (told.ready, told.ended) = (nil, nil)
            patience = Patience()
        case (let old?, nil):
            let isRunning = old.phase == .running && !player.isAtEnd
            wish = Wish(isRunning: isRunning, rate: old.rate)
        default: break
        }
    }

    /// The player has nothing on any more.
    private mutating func forget() {
        (told.ready, told.ended) = (nil, nil)
        (isNewcomer, isSilent) = (true, false)
        leaveCourse()
    }

    /// The player runs on nothing any more.
    mutating func leaveCourse() {
        (course, nudge) = (nil, nil)
        drift.stop()
    }

    /// Who is asked late reads late what the player said, and cannot tell when it was.
    private mutating func notice(_ now: Instant) {
        guard let deadline, now - deadline > .milliseconds(50) else { return }
        self.deadline = nil
        if now - deadline > .seconds(1) {
            drift.doubt(now: now)
        } else {
            drift.begin(after: .milliseconds(100), now: now)
        }
    }

    private mutating func watchStalls(now: Instant) {
        let isDry = player.isRunning && (player.isStarved || isSilent)
        // One who goes alone has nobody to tell, but that what was told is over.
        let isTheirs = target != nil || told.isStalled
        if let change = stalls.stalled(isDry && isTheirs, now: now) {
            told.isStalled = change == .begin
            outputs.append(.stalled(told.isStalled))
        }
        if let deadline = stalls.deadline { wait(until: deadline) }
    }
}
