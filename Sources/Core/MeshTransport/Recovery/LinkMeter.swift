import MeshWire

/// The round-trip time and loss of the last few seconds, for display.
///
/// The estimators that drive recovery average over packets, so they lag on a link with little traffic.
struct LinkMeter: Sendable {
    private struct Second {
        var sent: UInt64 = 0
        var arrived: UInt64 = 0
        var samples: Int = 0
        var roundTrips: Nanoseconds = 0
        var differences: Nanoseconds = 0
    }

    private static let lossSeconds: Int = 8
    private static let roundTripSeconds: Int = 4

    private var current: Second = Second()
    /// The completed seconds, oldest first.
    private var past: [Second] = []
    private var currentEnd: Instant = .zero
    private var previous: Nanoseconds?

    /// Records how far an acknowledgment advanced, and how many packets it newly covered.
    mutating func record(sent: UInt64, arrived: UInt64, now: Instant) {
        if now >= currentEnd { rotate(now: now) }
        current.sent &+= sent
        current.arrived &+= arrived
    }

    mutating func record(roundTrip: Nanoseconds) {
        let previous: Nanoseconds = exchange(&previous, with: roundTrip) ?? roundTrip
        current.samples += 1
        current.roundTrips += roundTrip
        current.differences += abs(roundTrip - previous)
    }

    /// The share of sent packets that did not arrive.
    var loss: Double {
        let sent: UInt64 = past.reduce(current.sent) { $0 &+ $1.sent }
        let arrived: UInt64 = past.reduce(current.arrived) { $0 &+ $1.arrived }
        return arrived < sent ? Double(sent - arrived) / Double(sent) : 0
    }

    /// The mean round-trip time, and the mean difference between consecutive samples.
    var roundTrip: (mean: Duration, jitter: Duration)? {
        let seconds: [Second] = past.suffix(Self.roundTripSeconds) + [current]
        let count: Int = seconds.reduce(0) { $0 + $1.samples }
        guard count > 0 else { return nil }
        return (
            .nanoseconds(seconds.reduce(0) { $0 + $1.roundTrips } / Int64(count)),
            .nanoseconds(seconds.reduce(0) { $0 + $1.differences } / Int64(count))
        )
    }

    private mutating func rotate(now: Instant) {
        let idle: Int = Int(min((now - currentEnd).components.seconds, Int64(Self.lossSeconds)))
        past = (past + [current] + Array(repeating: Second(), count: idle)).suffix(Self.lossSeconds)
        (current, currentEnd) = (Second(), now + .seconds(1))
    }
}
