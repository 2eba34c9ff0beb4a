import MeshMessaging
public import MeshWire

/// A node's message counts for all sessions since it started.
public struct MessageStatistics: Hashable, Sendable, Codable {
    /// Messages that entered the inbox.
    public let admitted: UInt64
    /// Incoming messages that were rejected, for example because they arrived after a leave.
    public let refused: UInt64
    /// Outgoing reliable messages that failed, counted once per recipient.
    public let undelivered: UInt64
    /// Incoming data that violated the wire format.
    public let malformed: UInt64
    /// Admitted messages that were dropped because they had no reader.
    public let unclaimed: UInt64
    /// Messages that a messenger could not decode, counted once per reader.
    public let undecodable: UInt64
    /// Fast messages that were dropped for a slow reader, counted once per reader.
    public let overrun: UInt64
    /// The estimated size of the unread messages that currently hold flow-control credit.
    public let bufferedBytes: Int
}

/// Says that sends have waited a second for a participant to read.
public struct BackPressure: Hashable, Sendable {
    /// The recipient that is behind.
    public let participant: ParticipantID
    /// The channel's name, which is empty for a messenger.
    public let channel: String
}

extension MessageStatistics {
    init(_ counts: MessagingStatistics) {
        admitted = counts.admitted
        refused = counts.refused
        undelivered = counts.undelivered
        malformed = counts.malformed
        unclaimed = counts.drops.unclaimed
        undecodable = counts.drops.undecodable
        overrun = counts.drops.overrun
        bufferedBytes = counts.bufferedBytes
    }
}
