import Huddle
import MeshWire

/// The newest messages for a client, whose senders do not wait for it.
struct NewestMessages {
    private static let byteLimit: Int = 32 << 20

    private let limit: Int
    private var queue: Queue<Message> = Queue()
    private var skipped: Int = 0

    init(limit: Int) { self.limit = limit }

    var isEmpty: Bool { queue.isEmpty }

    mutating func append(_ messages: [Message]) {
        for message in messages { queue.append(message, byteCount: message.payload.count) }
        while queue.count > limit || queue.count > 1 && queue.byteCount > Self.byteLimit {
            queue.popFirst()
            skipped += 1
        }
    }

    /// Returns the oldest messages up to about `bytes`, and how many were dropped before them.
    mutating func take(bytes: Int) -> (messages: [Message], skipped: Int) {
        var messages: [Message] = []
        var size: Int = 0
        while size < bytes, let message = queue.popFirst() {
            messages.append(message)
            size += message.payload.count + 64
        }
        return (messages, exchange(&skipped, with: 0))
    }
}
