package import MeshWire

/// What the readers of a channel did since the previous report.
package struct ReadReport: Sendable {
    package let session: SessionID
    package let channel: Channel
    private(set) var releases: [Release] = []
    private(set) var cost: Int = 0
    private(set) var hasReceipt: Bool = false
    /// Whether the channel got its first reader, or slow readers are still advancing.
    var isReading: Bool = false
    var drops: DropCounts = DropCounts()

    init(session: SessionID, channel: Channel) {
        self.session = session
        self.channel = channel
    }

    var isEmpty: Bool { releases.isEmpty && !isReading && drops == DropCounts() }

    /// Adds a release, merging it with the previous one where possible.
    mutating func append(_ release: Release) {
        let last: Int = releases.count - 1
        cost += release.cost
        if !hasReceipt, !release.isArrival, last >= 0, releases[last].stream == release.stream,
            releases[last].sequence + 1 == release.firstSequence,
            releases[last].isRead == release.isRead
        {
            releases[last].extend(by: release)
        } else {
            releases.append(release)
        }
        hasReceipt = hasReceipt || release.sendsReceipt
    }
}

/// The credit of consecutive batches, with the receipt for the last one.
struct Release: Sendable {
    let stream: UInt64
    let isRead: Bool
    let firstSequence: UInt64
    private(set) var sequence: UInt64
    private(set) var cost: Int
    private(set) var sendsReceipt: Bool
    /// Whether the receipt may wait for later ones, because the sender does not.
    private(set) var mayDelayReceipt: Bool = false
    /// The messages that were read of a last batch that was not read to its end.
    private(set) var readCount: Int

    init(_ batch: MessageBatch, isRead: Bool, readCount: Int = 0) {
        (stream, firstSequence, sequence) = (
            batch.stream, batch.envelope.sequence, batch.envelope.sequence
        )
        (cost, sendsReceipt) = (batch.cost, batch.envelope.flags.contains(.receipt))
        (self.isRead, self.readCount) = (isRead, readCount)
    }

    /// Tells the sender whether a batch has found a reader; if it has, its credit returns later.
    init(arrivalOf batch: MessageBatch, hasReader: Bool) {
        self.init(batch, isRead: hasReader)
        (cost, sendsReceipt) = (hasReader ? 0 : cost, true)
        mayDelayReceipt = hasReader && !batch.envelope.flags.contains(.awaited)
    }

    /// Whether it only reports that a batch is queued for a reader.
    var isArrival: Bool { cost == 0 }

    mutating func extend(by next: Release) {
        (sequence, cost) = (next.sequence, cost + next.cost)
        (sendsReceipt, readCount) = (next.sendsReceipt, next.readCount)
    }
}

/// Counts of admitted messages that the application gave up.
package struct DropCounts: Hashable, Sendable {
    /// Messages that had no reader.
    package var unclaimed: UInt64 = 0
    /// Fast messages that a reader was too slow for.
    package var overrun: UInt64 = 0
    package var undecodable: UInt64 = 0

    mutating func add(_ other: DropCounts) {
        unclaimed += other.unclaimed
        overrun += other.overrun
        undecodable += other.undecodable
    }
}
