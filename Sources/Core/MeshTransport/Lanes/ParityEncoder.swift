import MeshWire

/// Combines a message with earlier ones of its channel, at no more bytes than copies would take.
///
/// A frame is as long as its longest message. Each message therefore earns its own size for each
/// frame that it is due, and a frame that costs more than has been earned is omitted.
struct ParityEncoder: Sendable {
    /// The distances to the earlier messages that the first, second and third frame of a message cover.
    ///
    /// They are spread out so that a burst of losses leaves frames with only one message missing.
    static let distances: [[Int]] = [[1, 3, 7, 12], [2, 5, 13], [4, 10]]

    /// The bytes that have been earned and not spent.
    private var balance: Int = 0

    /// Returns the frame number `round` of the message at `place`, or `nil` if it is too expensive.
    func frame(for place: Int, of channel: OutgoingChannel, round: Int) -> ParityFrame? {
        let size: Int = channel.messages[place].byteCount
        // A much longer message would use up the bytes of several frames.
        let sizeLimit: Int = min(size + size / 2 + 16, ParityFrame.byteLimit)
        let earlier: [Int] = Self.distances[round].map { place - $0 }.filter {
            $0 >= 0 && channel.messages[$0].state == .live
                && channel.messages[$0].byteCount <= sizeLimit
        }
        let length: Int = earlier.reduce(size) { max($0, channel.messages[$1].byteCount) }
        guard length <= size + balance else { return nil }
        var frame: ParityFrame = ParityFrame(
            channel: channel.number,
            sequence: channel.base + UInt64(place),
            mask: 0,
            shape: 0,
            bytes: [UInt8](repeating: 0, count: length)
        )
        for covered in [place] + earlier {
            assert(channel.messages[covered].isWhollySent)
            frame.toggle(
                ParityMessage(
                    channel: channel.number,
                    sequence: channel.base + UInt64(covered),
                    isUnordered: !channel.messages[covered].isOrdered,
                    bytes: channel.messages[covered].payload
                )
            )
        }
        return frame
    }

    /// Records the size of a message for which a frame was due, and the payload that was sent for it.
    mutating func account(earned: Int, spent: Int) {
        balance = min(max(balance + earned - spent, 0), 2 * ParityFrame.byteLimit)
    }
}
