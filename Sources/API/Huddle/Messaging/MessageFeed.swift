import MeshMessaging
import MeshTransport

/// Reads a channel for a client outside the process, which confirms each message some time after taking it.
///
/// It is sendable because its reader is used only under the lock of its queue.
package final class MessageFeed: Suspending, @unchecked Sendable {
    /// Lets a reader be created under that lock.
    private struct Cursor: @unchecked Sendable {
        let reader: ReadQueue.Reader
    }

    package let mode: DeliveryMode
    private let queue: SharedReadQueue
    private let cursor: Cursor
    private var (isFinished, isClosed): (Bool, Bool) = (false, false)

    init(_ queue: SharedReadQueue, mode: DeliveryMode) {
        self.mode = mode
        self.queue = queue
        cursor = queue.update { Cursor(reader: $0.subscribe()) }
    }

    deinit { close() }

    /// Returns `true` when there may be messages, and `false` at the end of the session or if cancelled.
    package func wait() async -> Bool { await Waiter(self).wait() }

    /// Returns the next messages, and stops once they have about `bytes` together.
    ///
    /// They are awaited if a sender waits to hear that one of them has been processed.
    package func take(bytes: Int) -> (messages: [Message], areAwaited: Bool) {
        var (messages, cost, areAwaited): ([Message], Int, Bool) = ([], 0, false)
        while cost < bytes,
            let slice = queue.update({ isClosed ? nil : $0.take(for: cursor.reader) })
        {
            let call: UInt64 = slice.batch.envelope.topic
            let sender: Sender =
                call == 0
                ? slice.sender
                : Sender(slice.sender.participant, flow: slice.batch.header.flow, call: call)
            messages += slice.indices.lazy.map { Message(at: $0, of: slice.batch, from: sender) }
            cost += slice.batch.cost
            areAwaited = areAwaited || slice.batch.envelope.flags.contains(.receipt)
        }
        return (messages, areAwaited)
    }

    /// Counts the oldest `count` unconfirmed messages as processed, which lets their senders continue.
    package func confirm(_ count: Int) {
        queue.update { if !isClosed { $0.consume(cursor.reader, count: count) } }
    }

    /// Makes ``wait()`` return `false` once the messages that are queued have been taken.
    package func finish() {
        queue.update { _ in isFinished = true }
        queue.interrupt()
    }

    /// The same, and later messages go to other readers or have none.
    func seal() {
        queue.update { if !isClosed { $0.seal(cursor.reader) } }
        finish()
    }

    /// Ends the reading; senders that wait for an unconfirmed message learn that it was not read.
    package func close() {
        queue.update { if !exchange(&isClosed, with: true) { $0.withdraw(cursor.reader) } }
    }

    func suspend(_ continuation: Wakeup) {
        guard queue.update({ _ in !isClosed && (!isFinished || cursor.reader.hasMessages) }) else {
            return continuation.resume(returning: false)
        }
        queue.suspend(cursor.reader, continuation)
    }

    func interrupt() { queue.interrupt() }
}

extension Session {
    /// Returns a new reader of a channel on which the daemons talk, and whose messages are never filtered.
    package func feed(onInternal channel: String) async -> MessageFeed {
        assert(Publication.isInternal(channel))
        return await handle.read { MessageFeed($0.inbox.queue(Channel(channel)), mode: .reliable) }
    }
}
