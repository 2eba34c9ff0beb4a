import MeshFaults

// The two bits of an IP header by which a queue can signal congestion without a drop, as in RFC 3168.
extension EthernetFrame {
    private static let ecnOffset: Int = headerBytes + 1
    private static let checksumOffset: Int = headerBytes + 10

    /// `frame` holds at least an IPv4 header.
    static func ecn(of frame: [UInt8]) -> NetworkEmulator.ECN {
        frame[ecnOffset] & ecnMask(of: frame) == 0 ? .incapable : .capable
    }

    /// Returns a frame as it leaves a link, with any mark of the link's queue.
    static func bytes(of datagram: NetworkEmulator.Datagram) -> [UInt8] {
        guard datagram.route.ecn == .marked else { return datagram.bytes }
        var frame: [UInt8] = datagram.bytes
        let old: UInt8 = frame[ecnOffset]
        frame[ecnOffset] |= ecnMask(of: frame)
        guard isIPv4(frame) else { return frame }
        // The checksum is the complement of a one's complement sum, as in RFC 1624.
        let checksum: UInt16 =
            UInt16(frame[checksumOffset]) << 8 | UInt16(frame[checksumOffset + 1])
        let sum: UInt32 = UInt32(~checksum) + UInt32(frame[ecnOffset] - old)
        let updated: UInt16 = ~UInt16(sum & 0xffff + sum >> 16)
        frame[checksumOffset] = UInt8(updated >> 8)
        frame[checksumOffset + 1] = UInt8(updated & 0xff)
        return frame
    }

    private static func isIPv4(_ frame: [UInt8]) -> Bool { frame[12] == 0x08 }

    private static func ecnMask(of frame: [UInt8]) -> UInt8 { isIPv4(frame) ? 0x03 : 0x30 }
}
