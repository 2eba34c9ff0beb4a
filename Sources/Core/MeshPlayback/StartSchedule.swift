import MeshTimeline
import MeshWire

/// What a player taught about its starts: how long it takes to show another frame, and how far it jumps as it
/// begins to run (`50-journal-and-playback.md` B5, B6).
struct StartSchedule: Sendable {
    /// How far the player jumps as it starts, in nanoseconds of the item: after a seek it shows the next frame
    /// at once.
    private(set) var jump: Int64
    private let frame: Int64
    /// The rate for which that holds: at another the player fills its buffers otherwise.
    private var rate = Timeline.normalRate
    /// How long a seek takes.
    private var restart = Duration.milliseconds(190)
    private var isMeasured = false
    /// How often in a row it was sent to where the others would come.
    private(set) var attempts = 0
    /// Whether what is off since the last start tells of the jump.
    private var isPunctual = false
    private var hasLearnt = false

    /// For what a player needs besides the seek.
    private static let reserve = Duration.milliseconds(60)
    /// A player that takes longer is out of step, and shown so.
    private static let longest = Duration.seconds(10)
    /// More of an error is no jump.
    private static let farthest: Int64 = 100_000_000

    /// An item with frames of this length was loaded, in nanoseconds.
    init(frame: Int64 = 0) {
        self.frame = frame
        jump = frame
    }

    /// The player is about to run at a rate.
    mutating func prepare(for rate: Int32) {
        guard rate != self.rate else { return }
        self.rate = rate
        jump = frame
        hasLearnt = false
    }

    /// How far ahead of the others a player has to seek to be there when they come.
    var lead: Duration {
        var lead = restart + Self.reserve
        // It came too late the last time.
        for _ in 0..<attempts { lead = lead * 3 / 2 }
        return min(lead, Self.longest)
    }

    /// A seek of a player that stood took so long.
    mutating func restarted(after duration: Duration) {
        restart = isMeasured ? (restart + duration) / 2 : duration
        isMeasured = true
    }

    /// The player is sent to where the others will come.
    mutating func sent() {
        attempts += 1
        isPunctual = false
    }

    /// Whether a player that came too late is sent once more.
    var mayRetry: Bool { attempts < 3 }

    /// The player starts; if it `teaches`, as it does when it jumps at the right instant, ``learn(_:)`` may follow.
    mutating func started(teaches: Bool) {
        attempts = 0
        isPunctual = teaches
    }

    /// Something else than the start moved the player.
    mutating func disturbed() { isPunctual = false }

    /// A player that started punctually is so far ahead, in nanoseconds of the item.
    mutating func learn(_ error: Int64) {
        guard isPunctual else { return }
        isPunctual = false
        guard abs(error) < Self.farthest else { return }
        jump += hasLearnt ? error / 2 : error
        hasLearnt = true
    }
}

/// Keeps a player that is not helped by being put beside the others from being put there all the time.
struct Patience: Sendable {
    private var last: [Instant] = []
    private var restsUntil = Instant.zero

    private static let span = Duration.seconds(5)

    /// Whether to try now: twice, and then after a rest.
    mutating func allows(now: Instant) -> Bool {
        guard now >= restsUntil else { return false }
        last.removeAll { now - $0 > Self.span }
        guard last.count < 2 else {
            last = []
            restsUntil = now + Self.span
            return false
        }
        last.append(now)
        return true
    }
}
