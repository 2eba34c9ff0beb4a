import MeshWire

/// Keeps whoever moves fast through a film from moving the others each time; the last place always counts
/// (`50-journal-and-playback.md` B9).
struct SeekThrottle {
    /// The least time between two moves of all.
    static let pause = Duration.milliseconds(500)

    /// Where the next move goes, while it waits.
    private(set) var target: Int64?
    /// Where the last move went.
    private var last: Int64?
    private var next = Instant.zero

    /// When ``take(now:)`` has an answer.
    var deadline: Instant? { target == nil ? nil : next }

    /// Somebody wants to be at a place, in nanoseconds.
    mutating func want(_ itemTime: Int64) { target = itemTime }

    /// Where all are about to be, for who wants to go on from there; `nil` where they are already.
    func place(now: Instant) -> Int64? { target ?? (now < next ? last : nil) }

    /// The place to go to now, if it is time.
    mutating func take(now: Instant) -> Int64? {
        guard let target, now >= next else { return nil }
        (self.target, last) = (nil, target)
        next = now + Self.pause
        return target
    }
}
