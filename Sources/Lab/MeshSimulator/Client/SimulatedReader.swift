import MeshMessaging
import MeshWire

/// Reads one channel through the product's ``/MeshMessaging/ReadQueue``, promptly, slowly or late.
final class SimulatedReader {
    let channel: Channel
    let queue: ReadQueue
    private var cursor: ReadQueue.Reader?
    /// The time spent on each message.
    private var pause: Duration = .zero
    private var due: Instant = .zero

    init(_ channel: Channel, in session: SessionID) {
        self.channel = channel
        queue = ReadQueue(session: session, channel: channel)
    }

    /// Releases the cursor; a new one with another speed starts after a random gap.
    func replace(using draw: inout SeededGenerator, now: Instant) {
        if let cursor {
            queue.consume(cursor)
            queue.unsubscribe(cursor)
        }
        cursor = nil
        due = now + .milliseconds(draw.pick([0, 0, 0, 50, 500, 3000]))
        pause = .milliseconds(draw.pick([0, 0, 0, 5, 100, 1000]))
    }

    /// Reads what is due, or everything if `isHurried`, and returns when to be called again.
    func read(
        now: Instant,
        isHurried: Bool,
        _ body: (MessageBatch, [UInt8]) throws(Violation) -> Void
    ) throws(Violation) -> Instant? {
        while isHurried || due <= now {
            let reader: ReadQueue.Reader = cursor ?? queue.subscribe()
            cursor = reader
            queue.consume(reader)
            guard let slice = queue.take(for: reader, limit: 1) else { return nil }
            try body(slice.batch, slice.batch.payloads[slice.indices.lowerBound])
            due = now + pause
        }
        return due
    }
}

extension SeededGenerator {
    mutating func pick<Value>(_ values: [Value]) -> Value {
        values[Int(next() % UInt64(values.count))]
    }
}
