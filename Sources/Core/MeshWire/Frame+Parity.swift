/// The XOR of several whole messages of one channel, which restores any one of them from the others.
///
/// Shorter messages count as padded with zeros to the length of ``bytes``.
package struct ParityFrame: Hashable, Sendable {
    /// The size of the largest message that parity can cover.
    package static let byteLimit: Int = 1400

    package var channel: ChannelNumber
    /// The sequence number to which ``mask`` refers.
    package var sequence: UInt64
    /// Bit `i` is set if the frame covers the message `sequence - i`.
    package var mask: UInt16
    /// The XOR, over the covered messages, of twice the padding plus one if the message is unordered.
    package var shape: UInt16
    package var bytes: [UInt8]

    package init(
        channel: ChannelNumber,
        sequence: UInt64,
        mask: UInt16,
        shape: UInt16,
        bytes: [UInt8]
    ) {
        (self.channel, self.sequence, self.mask) = (channel, sequence, mask)
        (self.shape, self.bytes) = (shape, bytes)
    }

    /// Reads the fields after the type byte.
    init(_ reader: inout ByteReader) throws(WireError) {
        channel = try reader.readVariable()
        sequence = try reader.readVariable()
        let maskOffset: Int = reader.offset
        mask = UInt16(try reader.readCount(limit: Int(UInt16.max)))
        guard mask != 0, mask >> (sequence + 1) == 0 else { throw .invalid(at: maskOffset) }
        shape = UInt16(try reader.readCount(limit: Int(UInt16.max)))
        bytes = try reader.readBlob(limit: Self.byteLimit)
    }

    func write(to buffer: inout [UInt8]) {
        precondition(mask != 0 && bytes.count <= Self.byteLimit, "parity covers small messages")
        buffer.append(Frame.Kind.parity)
        for field in [channel, sequence, UInt64(mask), UInt64(shape), UInt64(bytes.count)] {
            buffer.append(variable: field)
        }
        buffer.append(contentsOf: bytes)
    }
}
