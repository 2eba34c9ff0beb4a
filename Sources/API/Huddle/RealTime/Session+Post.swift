import MeshMessaging
import MeshTransport
import MeshWire

/// Why a message was not posted.
public enum PostError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The channel already holds 1 MiB that a slow recipient or link has not made room for.
    case queueFull
    /// The message is invalid, or this node is not a participant.
    case rejected(MessengerError)

    /// One sentence that a user can act on.
    public var description: String {
        switch self {
        case .queueFull:
            "the channel's send queue is full: post less, or read faster on the recipients"
        case .rejected(let error): error.description
        }
    }
}

extension MessengerError {
    static var keyTooLarge: MessengerError { .encoding("a key must be below 2^62", path: "key") }
}

extension Session {
    /// The largest message that can be posted on the fast lane.
    static let fastPostLimit: Int = 16 << 10

    /// Queues a message without suspending, from any thread.
    ///
    /// The message keeps its order among the sends on its channel. An absent participant does not
    /// hold it up. If a reliable message fails later, ``deliveryFailures`` reports that.
    ///
    /// - Parameters:
    ///   - payload: At most 16 MiB less 17 bytes, or 16 KiB if `mode` is unreliable.
    ///   - channel: At most 239 bytes of UTF-8.
    ///   - mode: The lane.
    ///   - key: If unreliable, the message is never read after a newer one with the same nonzero key, which is below 2⁶².
    ///   - recipients: Who gets it.
    /// - Throws: ``PostError``; nothing was queued then.
    public func post(
        _ payload: [UInt8],
        on channel: String = "",
        mode: DeliveryMode = .reliable,
        key: UInt64 = 0,
        to recipients: MessageRecipients = .all
    ) throws(PostError) {
        guard channel.utf8.count <= Channel.nameLimit else {
            throw .rejected(.badChannel(limit: Channel.nameLimit))
        }
        let limit: Int = mode == .reliable ? OutboundMessage.byteLimit : Self.fastPostLimit
        guard payload.count <= limit else {
            throw .rejected(.tooLarge(size: payload.count, limit: limit))
        }
        var message: OutboundMessage = OutboundMessage(
            session: id,
            channel: Channel(channel, lane: mode.lane),
            payloads: [payload]
        )
        message.recipients = recipients.inner
        message.key = mode == .reliable ? 0 : key
        guard message.key <= OutboundMessage.keyLimit else { throw .rejected(.keyTooLarge) }
        try node.sends.post(message, in: handle.key)
    }
}
