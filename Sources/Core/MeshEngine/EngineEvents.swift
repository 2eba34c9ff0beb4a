package import MeshMessaging
import MeshWire

/// The one queue between all parts of an engine and its driver.
package final class EngineEvents: MessagingEventSink {
    private var queue: EventQueue<MessageBatch, Event> = EventQueue()

    package var count: Int { queue.count }
    package var isEmpty: Bool { queue.isEmpty }
    /// Whether the oldest event carries messages for the application.
    package var isBatchNext: Bool { queue.isMessageNext }

    func append(_ event: consuming Event) { queue.append(event) }

    func append(contentsOf events: [Event]) {
        for event in events { queue.append(event) }
    }

    package func append(_ event: consuming MessagingEvent) { queue.append(.messaging(event)) }

    package func append(batch: consuming MessageBatch) { queue.append(message: batch) }

    /// Takes the oldest event if ``isBatchNext``, at less cost than ``next()``.
    package func removeBatch() -> MessageBatch { queue.removeMessage() }

    /// Takes the oldest event.
    package func next() -> Event? {
        isBatchNext ? .messaging(.received(removeBatch())) : queue.popEvent()
    }

    /// Takes all events, oldest first.
    package func removeAll() -> [Event] {
        var events: [Event] = []
        while let event = next() { events.append(event) }
        return events
    }
}
