import MeshWire

/// A TCP connection, an exchange of datagrams or a ping, as a frame of the command begins or continues it.
struct Flow: Hashable, Sendable {
    enum Kind: Hashable {
        /// The first sequence number tells a new connection from an earlier one with the same ports.
        case stream(sequence: UInt32)
        case datagrams
        case ping
    }

    let kind: Kind
    let source: SocketAddress
    let destination: SocketAddress

    /// Returns `nil` for a frame that can open nothing, such as a TCP segment without SYN or a later fragment.
    init?(frame: [UInt8]) {
        func number(_ offset: Int, _ count: Int) -> UInt64 {
            frame[offset..<offset + count].reduce(0) { $0 << 8 | UInt64($1) }
        }
        let start: Int = EthernetFrame.headerBytes
        let isIPv4: Bool = frame[12] == 0x08
        var body: Int = start + (isIPv4 ? Int(frame[start] & 0xf) * 4 : 40)
        guard frame.count >= max(body, start + 20) + 8 else { return nil }
        var next: UInt8 = frame[start + (isIPv4 ? 9 : 6)]
        var fragmentOffset: UInt64 = isIPv4 ? number(start + 6, 2) & 0x1fff : 0
        if !isIPv4, next == 44 {
            next = frame[body]
            fragmentOffset = number(body + 2, 2) >> 3
            body += 8
        }
        guard fragmentOffset == 0, frame.count >= body + 8 else { return nil }
        switch next {
        // Of SYN and ACK, only the first is set.
        case 6 where frame.count >= body + 20 && frame[body + 13] & 0x12 == 0x02:
            kind = .stream(sequence: UInt32(number(body + 4, 4)))
        case 17: kind = .datagrams
        case 1 where frame[body] == 8, 58 where frame[body] == 128: kind = .ping
        default: return nil
        }
        let ports: UInt64 = kind == .ping ? 0 : number(body, 4)
        func address(_ index: Int) -> SocketAddress {
            let port: UInt16 = UInt16(truncatingIfNeeded: ports >> (16 - 16 * index))
            return isIPv4
                ? SocketAddress(
                    high: 0,
                    low: 0xffff << 32 | number(start + 12 + 4 * index, 4),
                    port: port
                )
                : SocketAddress(
                    high: number(start + 8 + 16 * index, 8),
                    low: number(start + 16 + 16 * index, 8),
                    port: port
                )
        }
        source = address(0)
        destination = address(1)
    }
}
