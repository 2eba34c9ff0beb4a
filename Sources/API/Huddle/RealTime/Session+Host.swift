import MeshEngine
import MeshSession
import MeshWire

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
        get async { await node.host(of: key).host }
    }

    /// Returns the present ``host``, and then each change, until the session ends.
    ///
    /// A reader more than 64 changes behind loses the oldest.
    public func hostChanges() async -> MailboxSequence<HostChange> {
        await node.withHub(of: key) { hub, node in
            let current: HostChange = node.host(of: hub.key)
            hub.observers.lastHost = current
            return hub.observers.hosts.subscribe(startingWith: hub.end == nil ? [current] : [])
        }
    }
}

extension Node {
    fileprivate func host(of session: SessionKey) -> HostChange {
        guard stay.view?.isRecovering != true, let state = state(of: session),
            let host = state.arbiter.flatMap(state.participant)
        else { return HostChange(host: nil, isLocal: false) }
        return HostChange(host: participant(host), isLocal: host.process == driver.engine.process)
    }

    /// Tells the subscribers of each session whose host has changed.
    func publishHosts() {
        for hub in registry.hubs where hub.observers.lastHost != nil {
            let current: HostChange = host(of: hub.key)
            guard exchange(&hub.observers.lastHost, with: current) != current else { continue }
            hub.observers.hosts.send(current)
        }
    }
}
