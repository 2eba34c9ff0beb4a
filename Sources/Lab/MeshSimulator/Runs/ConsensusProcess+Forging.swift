import MeshWire

// Datagrams seen from outside: kind u8 · node u16 · incarnation u64 · tag u64 · receiver u64 at 19,
// then the message from 27 on, or for a fragment number u64 · index u32 · count u32 and a part of it.
extension ConsensusProcess {
    package static let receiver = 19
    package static let message = 27
    private static let fragmentHeader = 16

    /// The code of the message in a datagram, or of the one whose first fragment it is.
    package static func messageCode(in datagram: [UInt8]) -> UInt8? {
        guard let kind = datagram.first, datagram.count > message + fragmentHeader + 8 else {
            return nil
        }
        switch Kind(rawValue: kind) {
        case .control: return datagram[message]
        case .fragment:
            let isFirst = datagram[(message + 8)..<(message + 12)].allSatisfy { $0 == 0 }
            return isFirst ? datagram[message + fragmentHeader] : nil
        case .hello, .welcome, .acknowledgment, .ping, .pong, nil: return nil
        }
    }
}
