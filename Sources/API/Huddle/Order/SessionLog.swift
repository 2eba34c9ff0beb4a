import MeshEngine
import MeshSession
public import MeshWire

/// One sequence of entries that all participants of a session share, each at the same place for all.
///
/// What a participant appends stands behind everything that it had seen, and of two that append at once
/// one is first, the same one everywhere. The newest 1,024 entries, at most 256 KiB of them, are kept for
/// those who come later; a program that needs more keeps it, or hands it on (`provideState`).
///
/// Only the primary side of a partition appends, unless an entry is mergeable. Once the sides meet, the sequence of
/// the one that wins stays, and the others hear that what they had since is rolled back.
public struct SessionLog: Sendable {
    let session: SessionHandle

    /// The most bytes of an entry, 16 KiB.
    public static let entryLimit = Limits.valueBytes
    /// The most entries of this node that may wait for their places.
    static let pendingLimit = 1024

    /// Puts an entry at the end of the sequence; returns once it has its place.
    ///
    /// The readers of ``changes()`` at this node see it at once as ``LogChange/pending(_:payload:)``.
    ///
    /// - Parameters:
    ///   - payload: The application's bytes, at most ``entryLimit``.
    ///   - mergeable: Whether any side of a partition takes the entry, although a merge may roll it back.
    /// - Returns: The entry with its place.
    /// - Throws: `tooLarge`; `notJoined` unless this node is a participant; `refused` if only the lead may
    ///   write or the room has no place; `tooFast` with 1,024 that wait; `suspended`; `timedOut` and
    ///   `cancelled`, where ``HuddleError/mayTakeEffect`` says whether it may still get its place.
    @discardableResult
    public func append(
        _ payload: [UInt8],
        mergeable: Bool = false
    ) async throws(HuddleError) -> LogEntry {
        try await session.perform { hub throws(HuddleError) in
            try await hub.log.append(payload, mergeable: mergeable)
        }
    }

    /// The newest entries, as this node knows them, oldest first.
    public var entries: [LogEntry] {
        get async { await session.read(\.log.entries) }
    }

    /// The entries that are kept, then what changes, in the order of the sequence.
    ///
    /// A reader more than 1,024 changes behind loses the oldest, and sees it as a gap in
    /// ``LogEntry/index``, as does one that was away for longer than the entries are kept. A gap may hide a rollback.
    ///
    /// The sequence ends with this node's part in the session. It also ends if a merge may have rolled back entries that
    /// are no longer kept; ``Arbiter/decide(_:)`` must then be called again. After a gap or an end, fetch the state again.
    public func changes() async -> MailboxSequence<LogChange> {
        await session.read { $0.log.subscribe() }
    }
}

/// One entry of a session's sequence.
public struct LogEntry: Hashable, Identifiable, Sendable {
    /// Tells an entry from every other of its session, before and after it has its place.
    public struct ID: Hashable, Codable, Sendable {
        /// The participant that appended it; it may be gone.
        public let author: ParticipantID
        let number: UInt64
    }

    /// Who appended it, and which of its entries it is.
    public let id: ID
    /// Its place in the sequence, from 0.
    public let index: UInt64
    /// The application's bytes.
    public let payload: [UInt8]
    /// The participant whose move it answers, if the arbiter put it there.
    public let mover: ParticipantID?
}

/// What happens to a session's sequence.
public enum LogChange: Hashable, Sendable {
    /// This node appended an entry, which has no place yet.
    case pending(LogEntry.ID, payload: [UInt8])
    /// An entry has its place; it was pending here if this node appended it.
    case confirmed(LogEntry)
    /// These do not stand in the sequence, oldest first: refused, or a part's that lost a merge.
    ///
    /// Who still wants one of its own appends it again.
    case rolledBack([LogEntry.ID])
}

extension Session {
    /// The sequence that all participants share.
    public var log: SessionLog { SessionLog(session: handle) }
}

extension LogEntry {
    init(_ record: LogRecord) {
        // A state machine's entries are never pending, and its writers' numbers repeat.
        id = ID(
            author: record.author,
            number: record.stamp == nil ? record.draft.number : record.index
        )
        index = record.index
        payload = record.payload
        mover = record.draft.answers?.participant
    }
}
