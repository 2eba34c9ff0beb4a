/// The connection-level flow control credit that the peer has granted.
///
/// A message starts only if all of it fits, or no other is under way. Messages that wait for credit
/// therefore cannot block each other.
struct SendCredit: Sendable {
    /// The messages of all channels that may have a sequence number and be undelivered.
    static let messageLimit: Int = 32_768

    private var limit: UInt64 = 1 << 20
    private var sent: UInt64 = 0
    /// The unsent bytes of the messages that have started.
    private var reserved: Int = 0
    private var messageCount: Int = 0

    var room: Int { Int(clamping: limit - min(sent, limit)) }
    var isAtMessageLimit: Bool { messageCount >= Self.messageLimit }

    func admits(_ byteCount: Int) -> Bool {
        !isAtMessageLimit
            && (byteCount == 0 || byteCount + reserved <= room || reserved == 0 && room > 0)
    }

    /// Returns whether the limit grew.
    mutating func raise(to new: UInt64) -> Bool { exchange(&limit, with: max(limit, new)) < new }

    mutating func start(_ byteCount: Int) {
        assert(admits(byteCount))
        messageCount += 1
        reserved += byteCount
    }

    /// Counts bytes that leave for the first time.
    mutating func spend(_ byteCount: Int) {
        assert(byteCount <= room)
        sent += UInt64(byteCount)
        unreserve(byteCount)
    }

    mutating func unreserve(_ byteCount: Int) {
        reserved -= byteCount
        assert(reserved >= 0)
    }

    mutating func finish(messages count: Int) {
        messageCount -= count
        assert(messageCount >= 0)
    }
}
