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
    /// It is the ``lead``, or the longest-present participant while the lead is away, so a crashed
    /// host is replaced within the room's failover time. Each side of a partition has its own host.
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
