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
        if !hasReceipt, last >= 0, releases[last].stream == release.stream,
            releases[last].envelope.sequence + 1 == release.firstSequence,
            releases[last].isRead == release.isRead
        {
            releases[last].extend(by: release)
        } else {
            releases.append(release)
        }
        hasReceipt = hasReceipt || release.envelope.flags.contains(.receipt)
    }
}

/// The credit of consecutive batches, with the envelope of the last one.
struct Release: Sendable {
    let stream: UInt64
    private(set) var envelope: Envelope
    let isRead: Bool
    let firstSequence: UInt64
    private(set) var cost: Int

    init(_ batch: MessageBatch, isRead: Bool) {
        stream = batch.stream
        envelope = batch.envelope
        firstSequence = batch.envelope.sequence
        cost = batch.cost
        self.isRead = isRead
    }

    mutating func extend(by next: Release) { (envelope, cost) = (next.envelope, cost + next.cost) }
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
