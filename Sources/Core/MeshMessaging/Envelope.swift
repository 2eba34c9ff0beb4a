package import MeshWire

/// The prefix of each batch of messages on a stream.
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
    }

    package static let maximumBytes: Int = 17
    private static let topicFlag: UInt8 = 8

    package var flags: Flags
    /// Numbers the batches of a flow consecutively, and is the same for all recipients.
    package var sequence: UInt64
    /// The message type that readers filter by, or 0.
    package var topic: UInt64

    package init(flags: Flags = [], sequence: UInt64, topic: UInt64 = 0) {
        self.flags = flags
        self.sequence = sequence
        self.topic = topic
    }

    package init(reading reader: inout ByteReader) throws(WireError) {
        let bits: UInt8 = try reader.read()
        guard bits < Self.topicFlag << 1 else { throw .reserved(at: 0) }
        flags = Flags(rawValue: bits & ~Self.topicFlag)
        sequence = try reader.readVariable()
        topic = bits & Self.topicFlag == 0 ? 0 : try reader.read()
    }

    package var encoded: ShortBytes {
        var bytes: ShortBytes = ShortBytes()
        bytes.append(flags.rawValue | (topic == 0 ? 0 : Self.topicFlag))
        bytes.append(variable: sequence)
        for index in 0..<(topic == 0 ? 0 : 8) {
            bytes.append(UInt8(truncatingIfNeeded: topic >> (8 * index)))
        }
        return bytes
    }
}
