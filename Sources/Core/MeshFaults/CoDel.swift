import MeshWire

/// Decides which datagrams a queue drops or marks to keep its delay short, as in RFC 8289.
///
/// A first-in, first-out queue knows on arrival when a datagram will leave, so the decision is made then.
struct CoDel: Sendable {
    private static let target: Duration = .milliseconds(5)
    private static let interval: Duration = .milliseconds(100)

    /// When the delay will have been above the target for a whole interval.
    private var persistentFrom: Instant?
    private var isDropping: Bool = false
    private var nextDrop: Instant = .zero
    private var count: Int = 0
    private var countAtEntry: Int = 0

    /// Returns whether to drop or mark a datagram that reaches the head of the queue at `time`.
    mutating func signals(after wait: Duration, at time: Instant, bitsPerSecond: Double) -> Bool {
        // One full packet is no standing queue, however slow the link is.
        guard wait >= Self.target, wait > .seconds(min(1500 * 8 / bitsPerSecond, 1e6)) else {
            persistentFrom = nil
            isDropping = false
            return false
        }
        let start: Instant = persistentFrom ?? time + Self.interval
        persistentFrom = start
        guard time >= (isDropping ? nextDrop : start) else { return false }
        if isDropping {
            count += 1
        } else {
            // After a short break, the rate that worked last time is the best guess.
            let isRecent: Bool = time - nextDrop < Self.interval * 16
            count = isRecent ? max(count - countAtEntry, 1) : 1
            countAtEntry = count
            nextDrop = time
            isDropping = true
        }
        nextDrop += Self.interval / Double(count).squareRoot()
        return true
    }
}
