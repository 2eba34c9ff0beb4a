import MeshWire

/// The round-trip timeout of one link (RFC 6298), from which the protocol's timers are derived.
struct RoundTripTimer: Sendable {
    private var smoothed: Int64 = 0
    private var deviation: Int64 = 0
    private var ofTransport: Int64 = 0

    /// The smoothed round-trip time plus four deviations, or the transport's figure if larger.
    var timeout: Duration {
        let larger: Duration = .nanoseconds(max(smoothed + 4 * deviation, ofTransport))
        return min(max(larger, Timeout.shortestRoundTrip), Timeout.longestRoundTrip)
    }

    /// What a timer adds for each round trip that it waits for; zero on a LAN.
    ///
    /// It follows the transport alone, which measures every link regularly.
    var slack: Duration { .nanoseconds(slackNanoseconds) }
    private(set) var slackNanoseconds: Int64 = 0

    /// Records the time between a consensus message and its response.
    mutating func record(_ roundTrip: Duration) {
        let sample: Int64 = roundTrip.wholeNanoseconds
        guard sample >= 0, roundTrip < Timeout.longAgo else { return }
        deviation = smoothed == 0 ? sample / 2 : (3 * deviation + abs(smoothed - sample)) / 4
        smoothed = smoothed == 0 ? sample : (7 * smoothed + sample) / 8
    }

    /// Records the transport's timeout, which is known also for processes outside the view.
    mutating func record(transportTimeout: Duration) {
        ofTransport = transportTimeout.wholeNanoseconds
        let capped: Duration = min(transportTimeout, Timeout.longestRoundTrip)
        slackNanoseconds = max(0, (capped - Timeout.coveredRoundTrip).wholeNanoseconds)
    }
}
