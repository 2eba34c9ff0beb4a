package import MeshWire

/// What nodes ask and answer to compare their clocks: CONTROL machine 2.
///
/// Each travels in a packet of its own and is never sent again: one that comes late tells nothing.
///
/// ```
/// ping  1 u8 · sequence u32
/// pong  2 u8 · sequence u32 · received i64 · sent i64
/// ```
package enum ClockMessage: Hashable, Sendable {
    /// What does your clock show? Whoever asks keeps in mind when it did.
    case ping(sequence: UInt32)
    /// The session's instants at which a ping came and its answer left, by the leader's clock.
    case pong(sequence: UInt32, received: SessionInstant, sent: SessionInstant)

    package init(reading bytes: RawSpan) throws(WireError) {
        var reader = ByteReader(bytes)
        let kind: UInt8 = try reader.read()
        let sequence: UInt32 = try reader.read()
        switch kind {
        case 1: self = .ping(sequence: sequence)
        case 2:
            let received: Int64 = try reader.read()
            let sent: Int64 = try reader.read()
            self = .pong(
                sequence: sequence,
                received: SessionInstant(nanoseconds: received),
                sent: SessionInstant(nanoseconds: sent)
            )
        default: throw .invalid(at: 0)
        }
        try reader.finish()
    }

    package var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 21)
        switch self {
        case .ping(let sequence):
            writer.write(1 as UInt8)
            writer.write(sequence)
        case .pong(let sequence, let received, let sent):
            writer.write(2 as UInt8)
            writer.write(sequence)
            writer.write(received.nanoseconds)
            writer.write(sent.nanoseconds)
        }
        return writer.bytes
    }
}
