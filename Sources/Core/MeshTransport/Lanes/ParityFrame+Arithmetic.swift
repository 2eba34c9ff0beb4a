import MeshWire

/// A whole message, as parity covers it.
struct ParityMessage: Hashable, Sendable {
    let channel: ChannelNumber
    let sequence: UInt64
    let isUnordered: Bool
    let bytes: [UInt8]
}

extension ParityFrame {
    /// The sequence numbers of the covered messages, newest first.
    var covered: [UInt64] {
        (0..<UInt64(UInt16.bitWidth)).filter { mask >> $0 & 1 == 1 }.map { sequence - $0 }
    }

    func covers(_ message: ParityMessage) -> Bool {
        message.channel == channel && message.sequence <= sequence
            && mask >> (sequence - message.sequence) & 1 == 1
    }

    /// Adds a message that the frame does not cover, or removes one that it does.
    mutating func toggle(_ message: ParityMessage) {
        assert(message.channel == channel && sequence - message.sequence < UInt16.bitWidth)
        assert(message.bytes.count <= bytes.count)
        mask ^= 1 << (sequence - message.sequence)
        shape ^= UInt16(bytes.count - message.bytes.count) << 1 | (message.isUnordered ? 1 : 0)
        let source: Span<UInt8> = message.bytes.span
        var target: MutableSpan<UInt8> = bytes.mutableSpan
        for index in source.indices { target[index] ^= source[index] }
    }

    /// Returns the only message that the frame covers; throws if the frame cannot be that of a message.
    func remainder() throws(ProtocolViolation) -> ParityMessage {
        assert(mask.nonzeroBitCount == 1)
        let count: Int = bytes.count - Int(shape >> 1)
        guard count >= 0, bytes[count...].allSatisfy({ $0 == 0 }) else {
            throw .contradiction(channel)
        }
        return ParityMessage(
            channel: channel,
            sequence: sequence - UInt64(mask.trailingZeroBitCount),
            isUnordered: shape & 1 == 1,
            bytes: Array(bytes[..<count])
        )
    }
}
