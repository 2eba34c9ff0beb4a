/// Says who a session's host is from now on.
public struct HostChange: Hashable, Sendable {
    /// The host; `nil` while the session has none.
    public let host: Participant?
    /// Whether this node's participant is the host.
    public let isLocal: Bool
}

extension Session {
    /// The participant that all connected participants regard as being in charge.
    ///
    /// At first it is the ``lead``. A host that crashes or is cut off is replaced within the room's failover
    /// time, and does not get the role back when it returns. Each side of a partition has its own host.
    public var host: Participant? {
        get async { await handle.read(\.host.current.host) }
    }

    /// Returns the present ``host``, and then each change, until the session ends.
    ///
    /// A reader more than 64 changes behind loses the oldest.
    public func hostChanges() async -> MailboxSequence<HostChange> {
        await handle.read { $0.host.subscribe() }
    }
}
