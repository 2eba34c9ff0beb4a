import MeshNet

/// Sends the daemon's events to the clients that have subscribed to their topics.
actor EventBus: LoopActor {
    enum Topic: String { case chat, room, invites, notices }

    nonisolated let loop: EventLoop
    private var subscriptions: [(topic: Topic, client: Client)] = []

    init(on loop: EventLoop) { self.loop = loop }

    func subscribe(_ client: Client, to topic: Topic) async {
        guard await !client.isClosed,
            !subscriptions.contains(where: { $0.topic == topic && $0.client === client })
        else { return }
        subscriptions.append((topic, client))
    }

    func remove(_ client: Client) { subscriptions.removeAll { $0.client === client } }

    func publish(_ kind: EventKind, _ body: ClientOutput.Body, on topic: Topic) {
        for entry in subscriptions where entry.topic == topic {
            entry.client.link.send(.event(kind, body))
        }
    }
}
