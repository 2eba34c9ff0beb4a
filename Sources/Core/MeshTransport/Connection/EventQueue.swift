import MeshWire

/// Messages and other events in one order.
///
/// They are stored apart because taking a message out of an enumeration would copy it.
struct EventQueue<Message, Event>: ~Copyable {
    private(set) var messages: Ring<Message> = Ring()
    /// Each event, with the number of messages that were appended before it.
    private var events: Ring<(event: Event, position: Int)> = Ring()
    private var takenCount: Int = 0

    var isEmpty: Bool { messages.isEmpty && events.isEmpty }

    @inline(__always)
    var isMessageNext: Bool {
        events.isEmpty ? !messages.isEmpty : events[0].position != takenCount
    }

    @inline(__always)
    mutating func append(message: consuming Message) { messages.append(message) }

    mutating func append(_ event: consuming Event) {
        events.append((event, takenCount &+ messages.count))
    }

    /// Takes the oldest entry, which must be a message.
    @inline(__always)
    mutating func removeMessage() -> Message {
        assert(isMessageNext)
        takenCount &+= 1
        return messages.removeFirst()
    }

    /// Takes the oldest entry unless it is a message.
    mutating func popEvent() -> Event? { isMessageNext ? nil : events.popFirst()?.event }
}
