/// The part of a run that an expectation is about, in seconds since its start.
struct Window: Sendable {
    /// When a gauge must satisfy the comparison.
    enum Demand {
        case throughout
        /// At some instant of the window.
        case once
        /// In the last state of the run.
        case atEnd
    }

    private static let keywords: [String] = [
        "during", "after", "within", "of", "at", "end", "holds",
    ]

    private(set) var start: Double
    /// `nil` if the window lasts as long as the run.
    private(set) var end: Double?
    private(set) var demand: Demand = .throughout

    /// Reads the words that follow an expectation's value.
    init(
        _ words: [String],
        isGauge: Bool,
        timeline: Timeline,
        warmup: Double,
        at place: JSON5
    ) throws(FileError) {
        start = warmup
        let keywords: [String] = words.map { $0.lowercased() }
        let holds: Bool = keywords.last == "holds" && isGauge
        switch (keywords.first, words.count - (holds ? 1 : 0)) {
        case (nil, _): break
        case ("at", 2) where keywords[1] == "end": if isGauge { demand = .atEnd }
        case ("after", 2): start = try timeline.time(of: words[1], at: place)
        case ("during", 4) where words[2] == "..":
            let limit: Double = try place.seconds(words[3])
            (start, end) = (try place.seconds(words[1]), limit)
            guard start < limit else { throw place.error("the window must end after it starts") }
        case ("within", let count) where count == 2 || count == 4 && keywords[2] == "of":
            start = count == 4 ? try timeline.time(of: words[3], at: place) : 0
            let limit: Double = try start + place.seconds(words[1])
            if holds {
                (start, end) = (limit, timeline.faults.first { $0.start > limit }?.start)
            } else {
                (end, demand) = (limit, isGauge ? .once : .throughout)
            }
        default:
            let hint: String? = keywords.lazy.filter { !Self.keywords.contains($0) }
                .compactMap { place.hint(for: $0, among: Self.keywords) }.first
            throw place.error(
                "after the value, use 'within 2s of ID.end', 'during 5s..20s', 'after ID.start' or 'at end'"
                    + (hint.map { "; \($0)" } ?? "")
            )
        }
    }

    /// Whether a sample, or a part of the time that it spans, is in the window.
    func contains(_ sample: Sample) -> Bool {
        sample.time >= start && sample.since ?? sample.time <= end ?? .infinity
    }

    /// Whether the window can be judged if a run of this `duration` is observed only until `limit`.
    func isCovered(until limit: Double, duration: Double) -> Bool {
        // A sum of times, as in `within 0.2s of ID.end`, may be off by a rounding error.
        start < limit && (demand == .once || end ?? duration <= limit + 1e-9)
    }

    /// Returns the samples of a gauge that are in effect during the window.
    func states(of gauge: [Sample]) -> [Sample] {
        guard demand != .atEnd else { return gauge.suffix(1) }
        let first: Int = gauge.lastIndex { $0.time <= start } ?? 0
        let limit: Double = end ?? .infinity
        return gauge[first...].filter { $0.time < limit || demand == .once && $0.time == limit }
    }
}
