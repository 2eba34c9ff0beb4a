import MeshWire

/// The header of a DATA packet, 16 bytes, all of it associated data.
///
/// ```
/// 0  0x10 | 1  0 0 0 | 4  receiverIndex u32 | 8  counter u64
/// ```
package struct DataHeader: Hashable, Sendable {
    /// Bytes of the header.
    package static let byteCount = 16
    /// Bytes of the shortest DATA packet.
    package static let datagramMinimum = byteCount + Sodium.tagBytes

    /// The receiver's own index of the pair.
    package var receiverIndex: UInt32
    /// The packet's number under its key.
    package var counter: UInt64

    package init(receiverIndex: UInt32, counter: UInt64) {
        self.receiverIndex = receiverIndex
        self.counter = counter
    }

    /// Reads the header of a datagram of at least 32 bytes; nil if it is no DATA.
    package init?(_ datagram: RawSpan) {
        guard datagram.byteCount >= Self.datagramMinimum else { return nil }
        var reader = ByteReader(datagram)
        guard let word: UInt32 = try? reader.read(), word == UInt32(MessageType.data.rawValue),
            let index: UInt32 = try? reader.read(), let counter: UInt64 = try? reader.read()
        else { return nil }
        receiverIndex = index
        self.counter = counter
    }

    /// The encoded header as a little-endian number.
    var word: UInt128 {
        UInt128(counter) << 64 | UInt128(receiverIndex) << 32 | UInt128(MessageType.data.rawValue)
    }
}
