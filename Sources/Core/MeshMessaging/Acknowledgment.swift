package import MeshWire

/// A receiver's report about one stream.
package struct Acknowledgment: Hashable, Sendable {
    package enum Kind: UInt8, Sendable {
        /// All batches up to `sequence` are in the inbox.
        case admitted
        /// The application read the batch with this sequence number, or gave it up.
        case read, unread
        /// All batches after `sequence` are refused for this reason.
        case recipientLeft, senderUnknown, inboxFull, tooManyChannels
    }

    package var stream: ChannelNumber
    package var kind: Kind
    package var sequence: UInt64
    /// With `admitted`, the cost that may be in flight after `sequence`; with `unread`, the
    /// number of the batch's messages that were read.
    package var credit: Int

    package init(stream: ChannelNumber, kind: Kind, sequence: UInt64, credit: Int = 0) {
        self.stream = stream
        self.kind = kind
        self.sequence = sequence
        self.credit = credit
    }

    package init(reading reader: inout ByteReader) throws(WireError) {
        stream = try reader.readVariable()
        guard let kind = Kind(rawValue: try reader.read()) else {
            throw .invalid(at: reader.offset)
        }
        self.kind = kind
        sequence = try reader.readVariable()
        credit = Int(min(try reader.readVariable(), UInt64(FlowControl.maximumWindow)))
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeVariable(stream)
        writer.write(kind.rawValue)
        writer.writeVariable(sequence)
        writer.writeCount(credit)
    }
}

/// The limits on unread messages, in bytes of cost.
package enum FlowControl {
    /// A stream's window until its channel has a reader.
    package static let initialWindow: Int = 1 << 20
    package static let maximumWindow: Int = 8 << 20
    /// The sum of all senders' windows for one channel and priority.
    package static let sharedWindow: Int = 64 << 20
    /// Messages are refused above these totals, since a window can be exceeded by one message.
    package static let channelLimit: Int = 256 << 20
    package static let nodeLimit: Int = 1 << 30
    package static let channelsPerSession: Int = 16_384

    /// Estimates the memory that a batch occupies at the receiver.
    static func cost(bytes: Int, messages: Int) -> Int { bytes + 64 * messages + 256 }
}
