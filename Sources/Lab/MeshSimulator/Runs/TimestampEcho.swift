import MeshWire

/// Measures round trips with timestamps on every datagram (RFC 7323), where no transport does so.
struct TimestampEcho {
    static let byteCount: Int = 16

    /// The peer's clock at its latest datagram, less the local clock at its arrival.
    private var offset: Int64?
    private var smoothed: Duration = .zero
    private var latest: (roundTrip: Duration, time: Instant) = (.zero, .zero)
    private var nextPing: Instant = .zero

    /// Returns whether to measure again, as a transport does; a long sample may span a pause.
    mutating func takePing(now: Instant) -> Bool {
        guard latest.roundTrip > .milliseconds(200), nextPing <= now else { return false }
        nextPing = now + .seconds(1)
        return true
    }

    /// Appends the local time, and the peer's last timestamp advanced by how long it was held.
    func write(into bytes: inout [UInt8], now: Instant) {
        bytes.append(littleEndian: UInt64(bitPattern: now.nanoseconds))
        bytes.append(littleEndian: UInt64(bitPattern: offset.map { $0 &+ now.nanoseconds } ?? 0))
    }

    /// Takes the timestamps of a datagram, and returns the round-trip timeout.
    mutating func read(_ reader: inout ByteReader, now: Instant) throws(WireError) -> Duration {
        offset = Int64(bitPattern: try reader.read()) &- now.nanoseconds
        let echo: Int64 = Int64(bitPattern: try reader.read())
        if echo != 0, echo <= now.nanoseconds {
            latest = (now - Instant(nanoseconds: echo), now)
            smoothed = (smoothed * 7 + latest.roundTrip) / 8
        }
        guard now - latest.time < .seconds(5) else { return .zero }
        return min(max(smoothed, latest.roundTrip) * 3 / 2, latest.roundTrip * 4)
    }
}
