import MeshWire

/// Puts a merge's pages into the leader's log between its commands, one batch at a time.
///
/// A command waits for at most one batch, whose size follows how fast the followers take it.
struct PageStager: Sendable {
    private static let largestBatch: Int = 1 << 20

    private var queue: ArraySlice<any Page> = []
    private var batchBytes: Int = 0
    /// The last entry of the batch that has not committed, and when it was appended.
    private var inFlight: (index: UInt64, since: Instant)?

    var isIdle: Bool { queue.isEmpty && inFlight == nil }

    /// Whether the last batch has yet to commit.
    func isWaiting(_ context: Context) -> Bool { inFlight?.index ?? 0 > context.log.commit }

    mutating func add(_ pages: [any Page]) { queue += pages }

    /// Appends the next batch if the last one has committed.
    mutating func tick(_ context: inout Context) {
        if let (index, since) = inFlight {
            guard context.log.commit >= index else { return }
            let isFast: Bool = context.now - since < Timeout.stagedBatch
            batchBytes = isFast ? min(batchBytes * 2, Self.largestBatch) : batchBytes / 2
            inFlight = nil
        }
        batchBytes = max(batchBytes, context.log.retention.bulkBytes / 4, 1)
        var byteCount: Int = 0
        while byteCount < batchBytes, let page = queue.popFirst() {
            context.log.sequence(page)
            byteCount += page.bytes.count
            inFlight = (context.log.head, context.now)
        }
        // A slice keeps the elements before it alive.
        if queue.isEmpty { queue = [] }
    }
}
