package import MeshWire

/// The trailer of each batch of messages on a stream.
///
/// It follows the payload, so that the recipient removes it without moving a byte.
package struct Envelope: Hashable, Sendable {
    package struct Flags: OptionSet, Hashable, Sendable {
        package let rawValue: UInt8

        package init(rawValue: UInt8) { self.rawValue = rawValue }

        /// No flag; unlike `[]`, it costs other modules no generic call.
        package static let plain: Flags = Flags(rawValue: 0)
        /// The body holds several length-prefixed messages.
        package static let multiple: Flags = Flags(rawValue: 1)
        /// The sender is waiting, so the acknowledgment must not be delayed.
        package static let awaited: Flags = Flags(rawValue: 2)
        /// The sender wants a receipt when the application has read the batch.
        package static let receipt: Flags = Flags(rawValue: 4)
        /// The batch is only for a channel that has a reader; it never comes with both flags above.
        ///
        /// Without `receipt`, the batch counts as read once it is queued for a reader.
        package static let needsReader: Flags = Flags(rawValue: 16)
    }

    package static let maximumBytes: Int = 17
    private static let topicFlag: UInt8 = 8
    /// The top three bits of the last byte hold the size of the sequence number, less one.
    private static let sizeShift: UInt8 = 5

    package var flags: Flags
    /// Numbers the batches of a flow consecutively, and is the same for all recipients.
    package var sequence: UInt64
    /// The message type that readers filter by, or 0; with `needsReader`, the number of a call instead.
    package var topic: UInt64

    package init(flags: Flags = [], sequence: UInt64, topic: UInt64 = 0) {
        self.flags = flags
        self.sequence = sequence
        self.topic = topic
    }

    /// Reads the envelope at the end of a message, and returns it with the size of the payload.
    package static func read(from bytes: RawSpan) throws(WireError) -> (Envelope, payloadBytes: Int)
    {
        let last: Int = bytes.byteCount - 1
        guard let bits: UInt8 = bytes.integer(at: last) else { throw .truncated(at: 0) }
        let flags: Flags = Flags(rawValue: bits & ~topicFlag & (1 << sizeShift - 1))
        if flags.contains(.needsReader), flags.contains(.awaited), flags.contains(.receipt) {
            throw .reserved(at: last)
        }
        let start: Int = last - 1 - Int(bits >> sizeShift)
        let end: Int = bits & topicFlag == 0 ? start : start - 8
        guard end >= 0 else { throw .truncated(at: 0) }
        var sequence: UInt64 = 0
        for offset in start..<last {
            sequence = sequence << 8 | UInt64(bytes.integer(at: offset, UInt8.self) ?? 0)
        }
        // Acknowledgments repeat the number as a varint.
        guard sequence < 1 << 62 else { throw .overLimit(sequence, at: start) }
        let topic: UInt64 = end < start ? bytes.integer(at: end) ?? 0 : 0
        return (Envelope(flags: flags, sequence: sequence, topic: topic), end)
    }

    package var encoded: ShortBytes {
        var bytes: ShortBytes = ShortBytes()
        for index in 0..<(topic == 0 ? 0 : 8) {
            bytes.append(UInt8(truncatingIfNeeded: topic >> (8 * index)))
        }
        let highest: Int = (63 - (sequence | 1).leadingZeroBitCount) / 8
        for index in 0...highest {
            bytes.append(UInt8(truncatingIfNeeded: sequence &>> (8 * (highest - index))))
        }
        bytes.append(
            flags.rawValue | (topic == 0 ? 0 : Self.topicFlag) | UInt8(highest) << Self.sizeShift
        )
        return bytes
    }
}
