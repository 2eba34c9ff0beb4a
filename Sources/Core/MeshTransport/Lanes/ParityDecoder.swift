import MeshWire

/// Restores lost messages from the peer's parity frames and from the messages that arrived.
///
/// A restored message is equivalent to a late arrival of the original, so it may be a duplicate.
/// The decoder holds at most ``messageLimit`` messages and ``frameLimit`` frames, which is 219 KiB of payload.
final class ParityDecoder {
    private struct Key: Hashable {
        let channel: ChannelNumber
        let sequence: UInt64
    }

    static let messageLimit: Int = 128
    static let frameLimit: Int = 32

    private var history: [Key: ParityMessage] = [:]
    /// The keys of ``history``, oldest first.
    private var order: Ring<Key> = Ring()
    /// The frames that cover several missing messages and no others, oldest first.
    private var unsolved: [ParityFrame] = []
    private var messagesSinceParity: Int = 0

    /// Whether the peer has stopped sending parity, so that the decoder can be discarded.
    var isUnused: Bool { messagesSinceParity > Self.messageLimit }

    /// The payload bytes of the messages and frames that are held.
    var heldBytes: Int {
        order.elements.reduce(0) { $0 + (history[$1]?.bytes.count ?? 0) }
            + unsolved.reduce(0) { $0 + $1.bytes.count }
    }

    /// Takes a MESSAGE frame, and returns the messages that it restores.
    func receive(
        _ header: MessageHeader,
        _ bytes: RawSpan
    ) throws(ProtocolViolation) -> [ParityMessage] {
        messagesSinceParity += 1
        guard header.fragment == nil, bytes.byteCount <= ParityFrame.byteLimit else { return [] }
        let message: ParityMessage = ParityMessage(
            channel: header.channel,
            sequence: header.sequence,
            isUnordered: header.isUnordered,
            bytes: bytes.copied
        )
        return try learn(message)
    }

    /// Takes a PARITY frame, and returns the messages that it restores.
    func receive(_ frame: ParityFrame) throws(ProtocolViolation) -> [ParityMessage] {
        messagesSinceParity = 0
        let known: [ParityMessage] = frame.covered.compactMap {
            history[Key(channel: frame.channel, sequence: $0)]
        }
        guard known.count < frame.mask.nonzeroBitCount else { return [] }
        var reduced: ParityFrame = frame
        for message in known { try Self.remove(message, from: &reduced) }
        guard reduced.mask.nonzeroBitCount > 1 else {
            let message: ParityMessage = try reduced.remainder()
            return try [message] + learn(message)
        }
        if unsolved.count == Self.frameLimit { unsolved.removeFirst() }
        unsolved.append(reduced)
        return []
    }

    /// Removes a message from the unsolved frames, and then each message that this restores.
    private func learn(_ first: ParityMessage) throws(ProtocolViolation) -> [ParityMessage] {
        var restored: [ParityMessage] = []
        var waiting: [ParityMessage] = []
        var next: ParityMessage? = first
        while let message = next {
            remember(message)
            for index in unsolved.indices.reversed() where unsolved[index].covers(message) {
                try Self.remove(message, from: &unsolved[index])
                guard unsolved[index].mask.nonzeroBitCount == 1 else { continue }
                let found: ParityMessage = try unsolved.remove(at: index).remainder()
                guard !restored.contains(found) else { continue }
                restored.append(found)
                waiting.append(found)
            }
            next = waiting.popLast()
        }
        return restored
    }

    private func remember(_ message: ParityMessage) {
        let key: Key = Key(channel: message.channel, sequence: message.sequence)
        guard history.updateValue(message, forKey: key) == nil else { return }
        order.append(key)
        if order.count > Self.messageLimit { history[order.removeFirst()] = nil }
        assert(history.count == order.count)
    }

    private static func remove(
        _ message: ParityMessage,
        from frame: inout ParityFrame
    ) throws(ProtocolViolation) {
        guard message.bytes.count <= frame.bytes.count else { throw .contradiction(frame.channel) }
        frame.toggle(message)
    }
}
