import Huddle
import MeshNet
import MeshWire

/// Passes what clients publish to the other clients of this node that have asked for it.
actor LocalBus: LoopActor {
    private struct Reader {
        let session: SessionID
        let selector: ChannelSelector
        let client: Client
        let inbox: LocalInbox
    }

    nonisolated let loop: EventLoop
    private var readers: [Reader] = []

    init(on loop: EventLoop) { self.loop = loop }

    func add(
        _ inbox: LocalInbox,
        of client: Client,
        for selector: ChannelSelector,
        in session: SessionID
    ) {
        readers.append(Reader(session: session, selector: selector, client: client, inbox: inbox))
    }

    func remove(_ inbox: LocalInbox) { readers.removeAll { $0.inbox === inbox } }

    /// Returns the inboxes that get a client's publication.
    func inboxes(
        for publication: Publication,
        in session: Session,
        from client: Client
    ) -> [LocalInbox] {
        guard !readers.isEmpty, publication.recipients == nil else { return [] }
        return readers.filter {
            $0.client !== client && $0.session == session.id
                && $0.selector.matches(publication.channel.utf8, mode: publication.mode)
        }.map(\.inbox)
    }
}
