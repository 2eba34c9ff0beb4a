/// What the switch needs to know about a frame that carries an IP packet.
struct EthernetFrame {
    enum Origin {
        case huddle
        /// Reports of group membership and the like, which a kernel sends by itself.
        case kernel
        case program
    }

    static let headerBytes: Int = 14
    /// Conditions count a datagram's payload, and add 28 bytes for its IP and UDP headers where they matter.
    static let overheadBytes: Int = headerBytes + 28

    /// The node that it is for; `nil` if it is for all.
    let receiver: Int?
    let origin: Origin

    /// Returns `nil` if the frame is for no node, or is neither IPv4 nor IPv6.
    init?(_ bytes: [UInt8], nodeCount: Int) {
        guard bytes.count >= Self.headerBytes + 20 else { return nil }
        let packet: ArraySlice<UInt8> = bytes[Self.headerBytes...]
        switch (bytes[12], bytes[13]) {
        case (0x08, 0x00): origin = Self.origin(ofIPv4: packet)
        case (0x86, 0xdd): origin = Self.origin(ofIPv6: packet)
        default: return nil
        }
        if bytes[0] & 1 == 1 {
            receiver = nil
        } else if bytes.starts(with: HostAddress.ethernetPrefix),
            (1...nodeCount).contains(Int(bytes[5]))
        {
            receiver = Int(bytes[5]) - 1
        } else {
            return nil
        }
    }

    private static func origin(ofIPv4 packet: ArraySlice<UInt8>, isQuoted: Bool = false) -> Origin {
        guard packet.count >= 20 else { return .program }
        let start: Int = packet.startIndex
        let payload: ArraySlice<UInt8> = packet.dropFirst(Int(packet[start] & 0xf) * 4)
        let isFirstFragment: Bool = packet[start + 6] & 0x1f == 0 && packet[start + 7] == 0
        guard isFirstFragment, payload.count >= 4 else { return .program }
        switch packet[start + 9] {
        case 2: return .kernel
        case 17:
            let ports: [UInt16] = [payload.startIndex, payload.startIndex + 2].map {
                UInt16(payload[$0]) << 8 | UInt16(payload[$0 + 1])
            }
            return ports.contains(HostAddress.huddlePort) ? .huddle : .program
        // A host whose node was killed answers each heartbeat with "port unreachable".
        case 1 where payload.first == 3 && !isQuoted:
            return origin(ofIPv4: payload.dropFirst(8), isQuoted: true) == .huddle
                ? .kernel : .program
        default: return .program
        }
    }

    private static func origin(ofIPv6 packet: ArraySlice<UInt8>) -> Origin {
        // Only multicast listener reports have hop-by-hop options; the other types are neighbor discovery.
        let nextHeader: UInt8 = packet[packet.startIndex + 6]
        let isDiscovery: Bool =
            nextHeader == 58 && (130...143).contains(packet.dropFirst(40).first ?? 0)
        return nextHeader == 0 || isDiscovery ? .kernel : .program
    }
}
