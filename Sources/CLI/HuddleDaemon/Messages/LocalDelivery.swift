import Huddle
import MeshNet
import MeshWire

/// Delivers one publication to readers on this node, and merges its progress with that at the other members.
///
/// This node counts as one more recipient, and each event waits until that has come as far.
actor LocalDelivery: LoopActor {
    nonisolated let loop: EventLoop
    private let inboxes: [LocalInbox]
    private let sender: Participant
    private let waitsUntilRead: Bool
    private let messageCount: Int
    private let handler: @Sendable (Publication.Event) -> Void
    /// For each inbox, whether it has accepted the messages, and how many its reader has had in the end.
    private var readers: [(isAccepted: Bool, count: Int?)]
    /// The events of the other members that wait for this node's readers.
    private var delayed: [Publication.Event] = []

    init(
        of publication: Publication,
        from sender: Participant,
        to inboxes: [LocalInbox],
        on loop: EventLoop,
        handler: @escaping @Sendable (Publication.Event) -> Void
    ) {
        (self.inboxes, self.sender, self.loop, self.handler) = (inboxes, sender, loop, handler)
        (waitsUntilRead, messageCount) = (publication.waitsUntilRead, publication.payloads.count)
        readers = inboxes.map { _ in (false, nil) }
    }

    func start(_ publication: Publication) {
        let messages: [Message] = Message.local(publication, from: sender)
        for (index, inbox) in inboxes.enumerated() {
            inbox.assumeIsolated { [waitsUntilRead] in
                $0.add(messages, of: ObjectIdentifier(self), isAwaited: waitsUntilRead) {
                    progress in
                    // A job of its own, so that the publisher does not act in the middle of the inbox's work.
                    self.loop.execute { self.assumeIsolated { $0.note(progress, at: index) } }
                }
            }
        }
    }

    /// Drops the messages where they have not been accepted.
    func withdraw() {
        for inbox in inboxes { inbox.assumeIsolated { $0.withdraw(ObjectIdentifier(self)) } }
    }

    /// Takes an event of the publication to the other members.
    func forward(_ event: Publication.Event) {
        if case .answered? = delayed.last { delayed.removeLast() }
        delayed.append(event)
        flush()
    }

    private func note(_ progress: LocalInbox.Progress, at index: Int) {
        switch progress {
        case .accepted: readers[index] = (true, waitsUntilRead ? nil : messageCount)
        case .finished(let count): readers[index] = (true, readers[index].count ?? count)
        }
        flush()
    }

    /// This node's receipt, once all its readers have answered.
    private var receipt: Publication.Receipt? {
        let counts: [Int] = readers.compactMap(\.count)
        guard counts.count == readers.count, let count = counts.max() else { return nil }
        return Publication.Receipt(
            node: sender.node,
            name: sender.name,
            outcome: count == messageCount ? .received : .noSubscriber,
            count: count
        )
    }

    private func flush() {
        while let event = delayed.first, readers.allSatisfy(\.isAccepted) {
            let merged: Publication.Event? =
                switch event {
                case .accepted, .refused: event
                case .answered(let receipts): receipt.map { .answered(receipts + [$0]) }
                case .finished(let receipts): receipt.map { .finished(receipts + [$0]) }
                }
            guard let merged else { return }
            delayed.removeFirst()
            handler(merged)
        }
    }
}
