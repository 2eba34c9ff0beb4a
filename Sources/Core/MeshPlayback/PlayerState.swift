import MeshTimeline
import MeshWire

/// What a player was told, and what it said of itself: as much as is known of what it does.
struct PlayerState: Sendable {
    /// What it said of its item.
    struct Medium: Sendable {
        /// In nanoseconds; 0 if unknown.
        var duration: Int64
        /// The length of a frame in nanoseconds; 0 without pictures.
        var frame: Int64
        var isSeekable: Bool
    }

    /// A position that it was sent to.
    struct Aim: Sendable {
        var position: Int64
        var since: Instant
        /// How often in a row it was sent there.
        var attempts = 1
        /// Whether it stood, so that the time it takes can be expected the next time.
        var isMeasured: Bool
    }

    /// What is on its screen.
    private enum Screen: Sendable {
        /// Nothing yet of its item.
        case empty
        /// A frame that it is about to leave.
        case seeking
        /// A frame of its item, or one after the other.
        case showing
    }

    /// The item, once it is loaded.
    var medium: Medium?
    private var screen = Screen.empty
    /// Whether it was told to run.
    private(set) var isRunning = false
    /// The rate that it was told.
    private(set) var rate = Timeline.normalRate
    /// The newest position that it reported, or was sent to if it says nothing better.
    private(set) var position: Int64?
    /// When it last gave a sign of life, or was told to run or stand.
    private(set) var lastSign = Instant.zero
    /// Where it was sent last, if nothing moved it since.
    private(set) var aim: Aim?
    /// Whether it has nothing to play.
    var isStarved = false
    /// Whether it stands at the end of its item.
    private(set) var isAtEnd = false

    /// Reports of the frame at which it stopped may come so much later.
    static let settling = Duration.milliseconds(50)
    /// A seek that nobody answers for so long was refused.
    private static let silence = Duration.seconds(5)
    /// It shows the first frame behind the position that it was sent to, less this.
    private static let slack: Int64 = 5_000_000

    /// How far apart its reports lie as it runs.
    var interval: Duration {
        // Sound alone is reported ten times a second.
        guard let frame = medium?.frame, frame > 0 else { return .milliseconds(100) }
        return .nanoseconds(frame * Int64(Timeline.normalRate) / Int64(max(rate, 1)))
    }

    /// Whether its item is there to be played.
    var isLoaded: Bool { medium != nil && screen != .empty }

    /// Whether it is where it was sent.
    var isShowing: Bool { screen == .showing }

    /// Whether it stands as a seek left it, and not a pause.
    var isSought: Bool { aim != nil }

    /// When the frame at which it stands is certain.
    var settled: Instant { isSought ? lastSign : lastSign + Self.settling }

    // MARK: What it was told

    mutating func pause(now: Instant) {
        (isRunning, lastSign) = (false, now)
    }

    mutating func resume(now: Instant) {
        (isRunning, lastSign, isAtEnd) = (true, now, false)
        if isShowing { aim = nil }
    }

    mutating func turn(to rate: Int32) { self.rate = rate }

    mutating func seek(to position: Int64, now: Instant) {
        let attempts = aim?.position == position ? (aim?.attempts ?? 0) + 1 : 1
        aim = Aim(
            position: position,
            since: now,
            attempts: attempts,
            isMeasured: isShowing && !isRunning
        )
        (screen, isAtEnd, self.position) = (.seeking, false, nil)
    }

    // MARK: What it said

    /// It shows what it was sent to; answers how long that took, if it tells something.
    mutating func restarted(at now: Instant) -> Duration? {
        guard medium != nil, screen != .showing else { return nil }
        let wasEmpty = screen == .empty
        (screen, lastSign) = (.showing, now)
        if wasEmpty {
            aim = Aim(position: 0, since: now, isMeasured: false)
            position = 0
        }
        guard let aim, !wasEmpty else { return nil }
        // Sound alone is where it was sent, and says for a moment that it is not.
        if medium?.frame == 0 { position = aim.position }
        if isRunning { self.aim = nil }
        return aim.isMeasured ? now - aim.since : nil
    }

    /// It shows a frame; answers whether that is news.
    mutating func reported(_ position: Int64, at now: Instant) -> Bool {
        guard isShowing, position != self.position else { return false }
        if medium?.frame == 0, isSought { return false }
        self.position = position
        lastSign = now
        return true
    }

    mutating func progressed(at now: Instant) { if isRunning, isShowing { lastSign = now } }

    mutating func moved(to position: Int64, at now: Instant) {
        if isShowing { (self.position, aim, lastSign, isAtEnd) = (position, nil, now, false) }
    }

    mutating func ended(at now: Instant) {
        (isRunning, isAtEnd, lastSign) = (false, true, now)
    }

    // MARK: Where it stands

    /// Whether it stands at the frame that a seek to `place` shows, or at the best that seeks can do.
    ///
    /// With pictures only a seek leads there, also to the frame that is shown: after a mere pause a player does
    /// not jump as it starts, and would have to start earlier than the others hear of it.
    func stands(at place: Int64) -> Bool {
        guard let medium, let position else { return false }
        guard medium.isSeekable else { return true }
        guard let aim else { return medium.frame == 0 && position == place }
        if aim.position == place, aim.attempts > 1 || medium.frame == 0 { return true }
        let early = place - Self.slack
        return position >= early && position < early + max(medium.frame, 1)
    }

    /// When what it does not say is taken for granted.
    var patience: Instant? {
        guard let aim else { return nil }
        return switch screen {
        case .empty: nil
        case .seeking: aim.since + Self.silence
        case .showing: position == nil ? lastSign + Self.settling : nil
        }
    }

    /// It said nothing: a seek was refused, or its frame is the one that was asked for.
    mutating func assume(now: Instant) {
        guard let patience, now >= patience else { return }
        (screen, lastSign) = (.showing, now)
        position = aim?.position
    }
}
