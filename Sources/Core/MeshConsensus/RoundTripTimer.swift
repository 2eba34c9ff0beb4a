import MeshWire

/// The round-trip timeout of one link (RFC 6298), from which the protocol's timers are derived.
struct RoundTripTimer: Sendable {
    /// The fixed part of every timer covers a round-trip timeout of this length.
    private static let covered: Duration = .milliseconds(40)
    private static let range: ClosedRange<Int64> = 5_000_000...4_000_000_000

    private var smoothed: Int64 = 0
    private var deviation: Int64 = 0
    private var ofTransport: Int64 = 0

    /// The smoothed round-trip time plus four deviations, or the transport's figure if larger.
    var timeout: Duration {
        let larger: Int64 = max(smoothed + 4 * deviation, ofTransport)
        return .nanoseconds(min(max(larger, Self.range.lowerBound), Self.range.upperBound))
    }

    /// What a timer adds for each round trip that it waits for; zero on a LAN.
    ///
    /// It follows the transport alone, which measures every link regularly.
    var slack: Duration {
        max(.nanoseconds(min(ofTransport, Self.range.upperBound)) - Self.covered, .zero)
    }

    /// Records the time between a consensus message and its response.
    mutating func record(_ roundTrip: Duration) {
        let sample: Int64 = roundTrip.wholeNanoseconds
        guard sample >= 0, sample < 10_000_000_000 else { return }
        deviation = smoothed == 0 ? sample / 2 : (3 * deviation + abs(smoothed - sample)) / 4
        smoothed = smoothed == 0 ? sample : (7 * smoothed + sample) / 8
    }

    /// Records the transport's timeout, which is known also for processes outside the view.
    mutating func record(transportTimeout: Duration) {
        ofTransport = transportTimeout.wholeNanoseconds
    }
}
