import MeshTimeline
import MeshWire

/// Tells from the positions that a player reports how far it is off, and when that calls for something
/// (`50-journal-and-playback.md` B5).
///
/// Nothing counts that was reported before the last thing that was done to the player, nor what is older than a
/// moment; and only what two looks in a row agree on is acted upon.
struct DriftController: Sendable {
    /// What is to be done about a player that runs.
    enum Verdict: Hashable, Sendable {
        /// Run a little slower or faster for a while.
        case nudge(Nudge)
        /// It is too far off for that.
        case far
    }

    /// A correction of known length.
    struct Nudge: Hashable, Sendable {
        /// The rate meanwhile, in millionths.
        var rate: Int32
        /// How long it lasts.
        var length: Duration
    }

    /// Less is let be.
    private static let tolerance = Duration.milliseconds(3)
    /// The same once after each start: what that left behind would stay for the whole film.
    private static let fineTolerance = Duration.milliseconds(1)
    /// Up to here a nudge is too small to be heard.
    private static let gentle = Duration.milliseconds(40)
    /// More is not caught up by running faster.
    static let reach = Duration.milliseconds(150)
    /// So much can reports be off by themselves, and now and then many in a row are.
    private static let noise = Duration.milliseconds(17)
    /// Once a film runs, what may be noise must last so long: then the first and the last look share no report.
    private static let persistence = Duration.seconds(1)
    private static let freshness = Duration.seconds(3)
    private static let spacing = Duration.milliseconds(250)
    /// A player tells of many frames early, by up to half a frame, and of how many goes up and down with the seconds:
    /// of half as many reports the median would now and then be one of those.
    private static let sampleLimit = 24

    /// How far the player is ahead, at the last look.
    private(set) var error: Duration?
    /// Whether there were two looks since something was done.
    private(set) var isSure = false
    /// When the next look is due, if samples suffice.
    private(set) var nextLook = Instant.zero
    private var samples: [(position: Int64, at: Instant)] = []
    private var fence = Instant.zero
    private var lastError: Duration?
    /// Since when every look found more than is let be.
    private var offSince: Instant?
    /// Whether the player may be anywhere: then the first samples decide.
    private var isDoubtful = false
    /// Until when what the last start, or step of the clock, left behind is made good.
    private var freshUntil = Instant.zero

    /// The player was told to run.
    mutating func started(now: Instant) {
        begin(after: .milliseconds(300), now: now)
        freshUntil = now + Self.freshness
    }

    /// Something was done: what counts is reported at least `pause` from now.
    mutating func begin(after pause: Duration, now: Instant) {
        samples = []
        fence = max(fence, now + pause)
        nextLook = fence
        (lastError, offSince, isSure) = (nil, nil, false)
    }

    /// Nobody knows where the player is since now.
    mutating func doubt(now: Instant) {
        begin(after: .milliseconds(50), now: now)
        isDoubtful = true
        freshUntil = now + Self.freshness
    }

    /// The player stands, or goes its own way.
    mutating func stop() {
        (error, isDoubtful) = (nil, false)
        samples = []
    }

    /// The player reported a frame.
    mutating func add(_ position: Int64, at arrival: Instant) {
        guard arrival >= fence else { return }
        samples.append((position, arrival))
        if samples.count > Self.sampleLimit { samples.removeFirst() }
    }

    /// Looks where the player is, if it is time to.
    ///
    /// - Parameters:
    ///   - course: Where it should be.
    ///   - interval: How far its reports lie apart.
    ///   - now: This instant.
    /// - Returns: What to do; `nil` if nothing, or if too little is known yet.
    mutating func look(_ course: Course, interval: Duration, now: Instant) -> Verdict? {
        let age = max(.seconds(1), interval * 12)
        samples.removeAll { now - $0.at > age }
        if isDoubtful, samples.count >= 3 {
            isDoubtful = false
            let error = middle(course)
            self.error = error
            if error.magnitude > Self.reach { return .far }
        }
        guard now >= nextLook, hasEnough else { return nil }
        let error = middle(course)
        defer { lastError = error }
        self.error = error
        isSure = lastError != nil
        nextLook = now + Self.spacing
        offSince = error.magnitude > Self.tolerance ? offSince ?? now : nil
        guard let lastError, (lastError < .zero) == (error < .zero) else { return nil }
        // What both looks saw: so it never swings.
        let common = lastError.magnitude < error.magnitude ? lastError : error
        guard common.magnitude > Self.tolerance else {
            // A little is seen by all the samples that it can have, or not at all.
            guard now < freshUntil, samples.count == Self.sampleLimit else { return nil }
            freshUntil = .zero
            return common.magnitude > Self.fineTolerance
                ? .nudge(Self.nudge(against: common, at: course.timeline.rate)) : nil
        }
        let hasLasted = now - (offSince ?? now) >= Self.persistence
        guard hasLasted || now < freshUntil || common.magnitude > Self.noise else { return nil }
        return common.magnitude > Self.reach
            ? .far : .nudge(Self.nudge(against: common, at: course.timeline.rate))
    }

    /// Half of what it keeps, or the reports of 400 ms, but five of these.
    private var hasEnough: Bool {
        guard samples.count >= 5, let first = samples.first, let last = samples.last else {
            return false
        }
        return samples.count >= Self.sampleLimit / 2 || last.at - first.at >= .milliseconds(400)
    }

    private func middle(_ course: Course) -> Duration {
        let errors = samples.map { course.instant(of: $0.position) - $0.at }.sorted()
        // More come early than late.
        return errors[errors.count * 2 / 5]
    }

    /// What makes good an error within ``reach``.
    static func nudge(against error: Duration, at rate: Int32) -> Nudge {
        let size = min(error.magnitude, reach).wholeNanoseconds
        // Within a second if that takes 0.2 % to 2 % of the rate, or 5 % where more is off.
        let most: Int64 = error.magnitude > gentle ? 50_000 : 20_000
        let part = min(max(size / 1000, 2000), most)
        let change = max(Int64(rate) * part / 1_000_000, 1)
        return Nudge(
            rate: Int32(Int64(rate) + (error > .zero ? -change : change)),
            length: .nanoseconds(size * Int64(rate) / change)
        )
    }
}

extension Duration {
    /// The duration without its sign.
    var magnitude: Duration { self < .zero ? .zero - self : self }
}
