import MeshFaults
import MeshWire

/// What the fault rules did to the packets of one or more links.
struct LinkTotals: Codable, Sendable {
    var packets: UInt64 = 0
    var copies: UInt64 = 0
    var blocked: UInt64 = 0
    var lost: UInt64 = 0
    var overflowed: UInt64 = 0
    var held: UInt64 = 0
    var delivered: UInt64 = 0
    /// The packets that were duplicated, corrupted or reordered.
    var altered: UInt64 = 0
    /// The sum of the measured delays of the delivered packets.
    var delayMilliseconds: Double = 0
    /// The packets from the programs' own sockets, and how many of them were dropped or altered.
    var programPackets: UInt64 = 0
    var programsAffected: UInt64 = 0

    var affected: UInt64 { lost &+ blocked &+ altered }

    static func + (left: LinkTotals, right: LinkTotals) -> LinkTotals {
        var sum: LinkTotals = left
        for count in [
            \LinkTotals.packets, \.copies, \.blocked, \.lost, \.overflowed, \.held, \.delivered,
            \.altered, \.programPackets, \.programsAffected,
        ] {
            sum[keyPath: count] &+= right[keyPath: count]
        }
        sum.delayMilliseconds += right.delayMilliseconds
        return sum
    }
}

extension LinkTotals {
    init(_ counters: LinkCounters) {
        self.init(
            packets: counters.submitted,
            copies: counters.copies,
            blocked: counters.cut,
            lost: counters.lost,
            overflowed: counters.overflowed,
            held: counters.held,
            delivered: counters.delivered,
            altered: counters.duplicated + counters.corrupted + counters.reordered,
            delayMilliseconds: counters.delay.milliseconds
        )
    }
}
