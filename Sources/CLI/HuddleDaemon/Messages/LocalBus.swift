import Huddle
import MeshNet
import MeshWire

/// Passes what clients publish to the other clients of this node that have asked for it.
actor LocalBus: LoopActor {
    /// A channel of a session.
    struct Topic: Hashable, Sendable {
        let session: SessionID
        let channel: [UInt8]
        let mode: DeliveryMode

        init(_ session: Session, _ channel: String, _ mode: DeliveryMode) {
            (self.session, self.channel, self.mode) = (session.id, Array(channel.utf8), mode)
        }
    }

    nonisolated let loop: EventLoop
    private var readers: [(topic: Topic, client: Client, inbox: LocalInbox)] = []

    init(on loop: EventLoop) { self.loop = loop }

    func add(_ inbox: LocalInbox, of client: Client, for topic: Topic) {
        readers.append((topic, client, inbox))
    }

    func remove(_ inbox: LocalInbox) { readers.removeAll { $0.inbox === inbox } }

    /// Returns the inboxes that get a client's publication.
    func inboxes(
        for publication: Publication,
        in session: Session,
        from client: Client
    ) -> [LocalInbox] {
        guard !readers.isEmpty, publication.recipients == nil else { return [] }
        let topic: Topic = Topic(session, publication.channel, publication.mode)
        return readers.filter { $0.topic == topic && $0.client !== client }.map(\.inbox)
    }
}
