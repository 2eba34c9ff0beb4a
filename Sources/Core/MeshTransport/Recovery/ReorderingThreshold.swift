import MeshWire

/// How far a packet may be overtaken before it counts as lost; spurious losses widen it (RFC 8985, section 6.2).
struct ReorderingThreshold: Sendable {
    private(set) var packets: UInt64 = 3
    /// The allowance beyond the usual 9/8 of a round trip, in eighths of one.
    private var eighths: Int64 = 0
    private var lastRound: UInt64 = 0

    func delay(roundTrip: Nanoseconds) -> Nanoseconds {
        roundTrip + max(roundTrip, 8 * .millisecond) * eighths / 8 + roundTrip / 8
    }

    /// Takes a packet that arrived although `distance` later ones had; the time grows once per round.
    mutating func widen(distance: UInt64, round: UInt64) {
        packets = min(max(packets, distance * 5 / 4 + 1), 4096)
        guard round != lastRound || eighths == 0 else { return }
        (lastRound, eighths) = (round, min(eighths + 1, 7))
    }
}
