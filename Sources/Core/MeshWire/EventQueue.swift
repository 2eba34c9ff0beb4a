/// Messages and other events in one order.
///
/// They are stored apart because taking a message out of an enumeration would copy it.
@usableFromInline
package struct EventQueue<Message, Event>: ~Copyable {
    @usableFromInline package internal(set) var messages: Ring<Message> = Ring()
    /// Each event, with the number of messages that were appended before it.
    @usableFromInline var events: Ring<(event: Event, position: Int)> = Ring()
    @usableFromInline var takenCount: Int = 0

    @inlinable
    package init() {}

    @inlinable package var count: Int { messages.count &+ events.count }
    @inlinable package var isEmpty: Bool { count == 0 }

    @inlinable
    @inline(__always)
    package var isMessageNext: Bool {
        events.isEmpty ? !messages.isEmpty : events[0].position != takenCount
    }

    @inlinable
    @inline(__always)
    package mutating func append(message: consuming Message) { messages.append(message) }

    @inlinable
    package mutating func append(_ event: consuming Event) {
        events.append((event, takenCount &+ messages.count))
    }

    /// Takes the oldest entry, which must be a message.
    @inlinable
    @inline(__always)
    package mutating func removeMessage() -> Message {
        assert(isMessageNext)
        takenCount &+= 1
        return messages.removeFirst()
    }

    /// Takes the oldest entry unless it is a message.
    @inlinable
    package mutating func popEvent() -> Event? { isMessageNext ? nil : events.popFirst()?.event }
}
