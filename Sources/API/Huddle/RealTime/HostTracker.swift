import MeshEngine
import MeshSession
import MeshWire

/// Tells the application who a session's host is.
final class HostTracker {
    private let session: SessionContext
    private let changes: Broadcast<HostChange> = Broadcast(capacity: 64)
    /// What the readers were told last; `nil` before the first one.
    private var published: HostChange?

    init(_ session: SessionContext) { self.session = session }

    var current: HostChange {
        guard session.room.view?.isRecovering != true, let state = session.state,
            let host = state.arbiter.flatMap(state.participant)
        else { return HostChange(host: nil, isLocal: false) }
        return HostChange(
            host: session.profiles.participant(host),
            isLocal: host.process == session.port.process
        )
    }

    func subscribe() -> MailboxSequence<HostChange> {
        let current: HostChange = current
        published = current
        return changes.subscribe(startingWith: session.isOver ? [] : [current])
    }

    /// Tells the readers if the host has changed.
    func publish() {
        guard published != nil else { return }
        let current: HostChange = current
        if exchange(&published, with: current) != current { changes.send(current) }
    }

    func finish() { changes.finish() }
}
