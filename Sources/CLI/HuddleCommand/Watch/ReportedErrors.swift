import MeshWire

/// How far everybody's player is from where it should be, as each says of its own (`50-journal-and-playback.md` B10).
struct ReportedErrors {
    /// What the others said last.
    private(set) var others: [ParticipantID: Duration] = [:]
    private var told: Duration?
    /// What it was when it was looked at before.
    private var former: Duration?
    private var next = Instant.zero

    /// What is news waits until then.
    private static let pause = Duration.seconds(5)

    /// What to tell the others of this participant's own error now; less than a millisecond is no news.
    mutating func news(of own: Duration?, now: Instant) -> [UInt8]? {
        defer { former = own }
        guard let own, let former, now >= next else { return nil }
        // What is gone a second later was a start or a turn.
        let lasting = abs(own.milliseconds) < abs(former.milliseconds) ? own : former
        guard told.map({ abs(($0 - lasting).milliseconds) >= 1 }) ?? true else { return nil }
        (told, next) = (lasting, now + Self.pause)
        return Array("\(lasting.wholeNanoseconds)".utf8)
    }

    /// What the others show just now; what is no number counts as nothing.
    mutating func hear(_ values: [(ParticipantID, [UInt8])]) {
        others = [:]
        for (participant, value) in values {
            others[participant] = Int64(String(decoding: value, as: UTF8.self)).map(
                Duration.nanoseconds
            )
        }
    }
}
