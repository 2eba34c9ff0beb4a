import MeshWire

/// What the exchanges with the reference tell of its clock (`50-journal-and-playback.md` B2).
///
/// An exchange cannot be wrong by more than half its round trip, and the quick ones met no queue. So the
/// quickest quarter counts, and through it goes the line of least squares.
struct ClockEstimate: Sendable {
    /// One ping and its answer.
    struct Sample: Hashable, Sendable {
        /// The middle of the exchange, on the node's own clock.
        var at: Instant
        /// How far the session's clock was ahead then.
        var offset: Duration
        /// The time on the way, both ways together.
        var roundTrip: Duration
    }

    /// The newest exchanges, oldest first.
    private(set) var samples: [Sample] = []

    private static let sampleLimit = 60
    /// Fewer tell too little.
    private static let least = 8
    /// The least span of samples that shows how the clocks' speeds differ.
    private static let slopeSpan = Duration.seconds(2)
    /// Quartz differs by less, in parts of a thousand million.
    private static let slopeLimit = 200_000.0

    var isUsable: Bool { samples.count >= Self.least }

    mutating func add(_ sample: Sample) {
        samples.append(sample)
        if samples.count > Self.sampleLimit { samples.removeFirst() }
        // Once the newer half has none that is nearly as quick, the way is another one. What was measured on the old
        // way goes at once: between the two lies nothing true, and each step of the clock would move a player.
        let (older, newer) = (
            samples.dropLast(Self.sampleLimit / 2), samples.suffix(Self.sampleLimit / 2)
        )
        guard let old = older.map(\.roundTrip).min(), let new = newer.map(\.roundTrip).min(),
            new > old + max(old / 2, .milliseconds(5))
        else { return }
        samples.removeFirst(older.count)
    }

    /// The offset at an instant, the slope there in parts of a thousand million, and how wrong that may be.
    func line(at instant: Instant) -> (offset: Duration, slope: Int64, uncertainty: Duration)? {
        guard isUsable, let newest = samples.last else { return nil }
        let quick = samples.sorted { ($0.roundTrip, $1.at) < ($1.roundTrip, $0.at) }
            .prefix(max(4, samples.count / 4))
        // Nanoseconds beside the first one: a Double holds these exactly.
        let origin = quick[0]
        let points = quick.map { sample in
            (
                x: Double((sample.at - newest.at).wholeNanoseconds),
                y: Double((sample.offset - origin.offset).wholeNanoseconds)
            )
        }
        let count = Double(points.count)
        let middle = points.reduce((x: 0.0, y: 0.0)) {
            ($0.x + $1.x / count, $0.y + $1.y / count)
        }
        var slope = 0.0
        let xs = points.map(\.x)
        if let first = xs.min(), let last = xs.max(),
            last - first >= Double(Self.slopeSpan.wholeNanoseconds)
        {
            let spread = points.reduce(0) { $0 + ($1.x - middle.x) * ($1.x - middle.x) }
            let common = points.reduce(0) { $0 + ($1.x - middle.x) * ($1.y - middle.y) }
            slope = min(max(common / spread * 1e9, -Self.slopeLimit), Self.slopeLimit)
        }
        let ahead = Double((instant - newest.at).wholeNanoseconds)
        let offset = middle.y + (ahead - middle.x) * slope / 1e9
        let age = max(instant - newest.at, .zero)
        return (
            offset: origin.offset + .nanoseconds(Int64(offset.rounded())),
            slope: Int64(slope),
            // Half of a round trip, and what the clocks part by since: 50 in a million.
            uncertainty: quick[0].roundTrip / 2 + age / 20_000
        )
    }
}
