import MeshMessaging
import MessageCoding

/// A named channel of a session that carries values of one type.
///
/// It is a view of the byte channel with the same name and mode, so <doc:Messaging> applies to it.
/// An encoded value holds at most 256 KiB, or 16 KiB on the fast lane.
public struct MessageChannel<Payload: Codable & Sendable>: Sendable {
    /// The channel's name.
    public let name: String
    /// The channel's lane.
    public let mode: DeliveryMode
    fileprivate let encoding: ChannelEncoding
    fileprivate let session: Session

    /// Sends a value, and waits as `confirm` says; see ``post(_:key:to:)`` for a frame loop.
    ///
    /// An unreliable channel ignores `confirm` and `deadline`.
    public func send(
        _ value: Payload,
        to recipients: MessageRecipients = .all,
        confirm: SendConfirmation = .delivered,
        deadline: Duration? = nil
    ) async throws(MessengerError) {
        let bytes: [UInt8] = try encode(value)
        guard mode == .reliable else {
            return try await session.sendFast(bytes, on: name, to: recipients)
        }
        try await session.send(
            bytes,
            on: name,
            to: recipients,
            confirm: confirm,
            deadline: deadline
        )
    }

    /// Queues a value without suspending, as ``Session/post(_:on:mode:key:to:)`` does for bytes.
    public func post(
        _ value: Payload,
        key: UInt64 = 0,
        to recipients: MessageRecipients = .all
    ) throws(PostError) {
        let bytes: [UInt8]
        do { bytes = try encode(value) } catch { throw .rejected(error) }
        try session.post(bytes, on: name, mode: mode, key: key, to: recipients)
    }

    /// Returns a new reader, which can be iterated or drained once per frame.
    ///
    /// It skips messages that do not decode, and counts them in ``MessageStatistics/undecodable``.
    /// They are not confirmed as processed, unless another reader takes them.
    public func messages() async -> MailboxSequence<TypedMessage<Payload>> {
        let reader: MailboxSequence<Message> = await session.messages(on: name, mode: mode)
        return MailboxSequence(source: DecodingSource<Payload>(reader.source, encoding: encoding))
    }

    private func encode(_ value: Payload) throws(MessengerError) -> [UInt8] {
        let bytes: [UInt8]
        do { bytes = try encoding.encode(value) } catch {
            throw .encoding(error.reason, path: error.path)
        }
        let limit: Int = mode == .reliable ? MessageLimits.payloadBytes : Session.fastPostLimit
        guard bytes.count <= limit else { throw .tooLarge(size: bytes.count, limit: limit) }
        return bytes
    }
}

/// A value that arrived on a ``MessageChannel``.
public struct TypedMessage<Payload: Sendable>: Sendable {
    /// The decoded value.
    public let value: Payload
    /// The sender as it was when the message arrived; it may have left since.
    public let sender: Participant
}

extension Session {
    /// Returns the channel `name` as a channel of values in an encoding, which all its users must share.
    public func channel<Payload: Codable & Sendable>(
        _ name: String,
        of type: Payload.Type,
        mode: DeliveryMode = .reliable,
        encoding: ChannelEncoding = .binary
    ) -> MessageChannel<Payload> {
        MessageChannel(name: name, mode: mode, encoding: encoding, session: self)
    }
}

/// Decodes a reader's messages on the thread that takes them.
private final class DecodingSource<Payload: Decodable & Sendable>: ElementSource {
    private let source: any ElementSource<Message>
    private let encoding: ChannelEncoding

    init(_ source: any ElementSource<Message>, encoding: ChannelEncoding) {
        self.encoding = encoding
        self.source = source
    }

    var skippedCount: Int { source.skippedCount }

    func pop() -> TypedMessage<Payload>? {
        while let message = source.pop() {
            if let decoded = decode(message, later: 0) { return decoded }
        }
        return nil
    }

    func popRest() -> [TypedMessage<Payload>] {
        let messages: [Message] = source.popRest()
        return messages.indices.compactMap { decode(messages[$0], later: messages.count - 1 - $0) }
    }

    func suspend(_ continuation: Wakeup) { source.suspend(continuation) }
    func interrupt() { source.interrupt() }
    func endIteration() { source.endIteration() }

    private func decode(_ message: Message, later: Int) -> TypedMessage<Payload>? {
        // The decoder's memory grows with its input, which a peer chooses.
        guard message.payload.count <= MessageLimits.payloadBytes,
            let value = try? encoding.decode(Payload.self, from: message.payload)
        else {
            source.reject(later: later)
            return nil
        }
        return TypedMessage(value: value, sender: message.sender)
    }
}
