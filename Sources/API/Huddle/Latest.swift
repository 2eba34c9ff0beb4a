import MeshMessaging
import MeshEngine
import MeshWire

/// What each participant shows under one name, such as a cursor: only the newest of each counts.
///
/// A value replaces the one before it on every way there is: it waits for nothing, is sent at most once
/// in 4 ms a link, and once it stands still for 100 ms it arrives whatever is lost. Who joins later
/// gets what everybody shows. A participant shows at most 256 names.
public struct Latest: Sendable {
    /// What the values are called.
    public let name: String
    let session: SessionHandle

    /// Shows `value` to all others, in place of the one before.
    ///
    /// Returns when it is handed over. Throws `tooLarge` above 8,192 bytes, `badChannel` for a name that is
    /// empty or above 64 bytes, `tooManyValues` for the 257th name, and `sessionInvalidated` unless this
    /// node is a participant.
    public func set(_ value: [UInt8]) async throws(MessengerError) {
        guard value.count <= LatestValues.valueBytes else {
            throw .tooLarge(size: value.count, limit: LatestValues.valueBytes)
        }
        guard (1...LatestValues.nameBytes).contains(name.utf8.count) else {
            throw .badChannel(limit: LatestValues.nameBytes)
        }
        try await session.perform { hub throws(MessengerError) in
            try await hub.latest.set(value, named: name)
        }
    }

    /// What the others show now, in the order of their joins.
    public var all: [(participant: Participant, value: [UInt8])] {
        get async { await session.read { $0.latest.values(named: name) } }
    }

    /// What the others show, first as it stands, then as it changes.
    ///
    /// Of each participant the newest is the last. A reader more than 1,024 changes behind loses the oldest.
    public func changes() async -> MailboxSequence<LatestChange> {
        await session.read { $0.latest.subscribe(to: name) }
    }
}

/// A participant shows something new, or nothing any more.
public struct LatestChange: Hashable, Sendable {
    /// Who shows it.
    public let participant: Participant
    /// What it shows; `nil` once it is gone.
    public let value: [UInt8]?
}

extension Session {
    /// What each participant shows under `name`, 1 to 64 bytes of UTF-8.
    public func latest(_ name: String) -> Latest {
        Latest(name: name, session: handle)
    }
}
