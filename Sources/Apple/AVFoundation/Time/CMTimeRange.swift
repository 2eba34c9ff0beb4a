/// The times from a start on, for a duration; the end is not among them.
public struct CMTimeRange: Hashable, Sendable, Codable {
    /// The first time.
    public var start: CMTime
    /// How long it goes on.
    public var duration: CMTime

    /// The times from `start` on for `duration`.
    public init(start: CMTime, duration: CMTime) {
        self.start = start
        self.duration = duration
    }

    /// The times from `start` up to `end`.
    public init(start: CMTime, end: CMTime) {
        self.init(start: start, duration: end - start)
    }

    /// No time, from zero on.
    public static let zero = CMTimeRange(start: .zero, duration: .zero)
    /// What a wrong range is.
    public static let invalid = CMTimeRange(start: .invalid, duration: .invalid)

    /// The first time behind it.
    public var end: CMTime { start + duration }
    /// Whether it is a range at all.
    public var isValid: Bool { start.isValid && duration.isValid && duration >= .zero }
    /// Whether it holds no time.
    public var isEmpty: Bool { isValid && duration == .zero }

    /// Whether a time lies in it.
    public func containsTime(_ time: CMTime) -> Bool {
        isValid && time.isNumeric && time >= start && time < end
    }
}
