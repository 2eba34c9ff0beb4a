import Huddle
import MeshNet
import MeshWire

/// One client's subscriptions to values.
actor ValueWatches: LoopActor {
    /// The values that a client has asked for, in its own words.
    struct Selection: Sendable {
        let (session, key, prefix): (String?, String?, String?)

        func contains(_ change: ValueChange) -> Bool {
            (key == nil || change.key == key) && change.key.utf8.starts(with: (prefix ?? "").utf8)
        }
    }

    nonisolated let loop: EventLoop
    private let node: Node
    private let rooms: RoomService
    private var tasks: [Int: Task<Void, Never>] = [:]
    private var lastNumber: Int = 0
    private var isClosed: Bool = false

    init(node: Node, rooms: RoomService) {
        (self.node, self.rooms, loop) = (node, rooms, node.loop)
    }

    /// Sends the changes from now on; with `sendsInitial`, the response has the values from which they start.
    func add(
        _ selection: Selection,
        of values: Values,
        sendsInitial: Bool,
        for client: Client
    ) async throws -> StoredValues? {
        let changes: MailboxSequence<ValueChange> =
            sendsInitial ? await values.replay() : await values.changes()
        guard !isClosed else { return nil }
        guard tasks.count < ControlMessage.pendingMaximum else {
            throw ControlFailure(
                "tooMany",
                "too many subscriptions to values: the limit is \(ControlMessage.pendingMaximum)",
                hint: "subscribe without a key to receive all of them"
            )
        }
        let initial: [ValueChange] = sendsInitial ? changes.drain().filter(selection.contains) : []
        lastNumber += 1
        tasks[lastNumber] = Task { [lastNumber] in
            await follow(changes, selection, on: client.link)
            tasks[lastNumber] = nil
        }
        return sendsInitial
            ? StoredValues(values: initial.map { StoredValue(key: $0.key, value: $0.value) }) : nil
    }

    func close() {
        isClosed = true
        for number in tasks.keys.sorted() { tasks[number]?.cancel() }
    }

    /// A watch of the room's values continues in the room that replaces an unused one.
    private func follow(
        _ first: MailboxSequence<ValueChange>,
        _ selection: Selection,
        on link: any ClientLink
    ) async {
        var next: MailboxSequence<ValueChange>? = first
        while let changes = next {
            for await change in changes where selection.contains(change) {
                link.send(.event(.value, StoredValue(key: change.key, value: change.value)))
            }
            guard selection.session ?? "room" == "room" else { break }
            next = await rooms.replacement()?.shared.values.replay()
        }
        guard !isClosed, await !node.isStopped else { return }
        let failure: ControlFailure = await node.endOfSessionFailure
        link.send(
            .event(
                .ended,
                EndEvent(
                    topic: "values",
                    session: selection.session,
                    key: selection.key,
                    error: failure
                )
            )
        )
    }
}
