import Huddle
import MeshNet
import MeshWire

/// One client's subscriptions to values.
actor ValueWatches: LoopActor {
    nonisolated let loop: EventLoop
    private let node: Node
    private let rooms: RoomService
    private var tasks: [Int: Task<Void, Never>] = [:]
    private var lastNumber: Int = 0
    private var isClosed: Bool = false

    init(node: Node, rooms: RoomService) {
        (self.node, self.rooms, loop) = (node, rooms, node.loop)
    }

    /// Sends the changes of `key`, or of all keys; `session` is the name that the client has used.
    func add(_ values: Values, session: String?, key: String?, for client: Client) async throws {
        let changes: MailboxSequence<ValueChange> = await values.changes()
        guard !isClosed else { return }
        guard tasks.count < ControlMessage.pendingMaximum else {
            throw ControlFailure(
                "tooMany",
                "too many subscriptions to values: the limit is \(ControlMessage.pendingMaximum)",
                hint: "subscribe without a key to receive all of them"
            )
        }
        lastNumber += 1
        tasks[lastNumber] = Task { [lastNumber] in
            await follow(changes, session: session, key: key, on: client.link)
            tasks[lastNumber] = nil
        }
    }

    func close() {
        isClosed = true
        for number in tasks.keys.sorted() { tasks[number]?.cancel() }
    }

    /// A watch of the room's values continues in the room that replaces an unused one.
    private func follow(
        _ first: MailboxSequence<ValueChange>,
        session: String?,
        key: String?,
        on link: any ClientLink
    ) async {
        var next: MailboxSequence<ValueChange>? = first
        while let changes = next {
            for await change in changes where key == nil || change.key == key {
                link.send(.event(.value, ValueInfo(change.key, change.value)))
            }
            guard session ?? "room" == "room" else { break }
            next = await rooms.replacement()?.shared.values.replay()
        }
        guard !isClosed, await !node.isStopped else { return }
        let failure: ControlFailure = await node.endOfSessionFailure
        link.send(
            .event(.ended, EndEvent(topic: "values", session: session, key: key, error: failure))
        )
    }
}
