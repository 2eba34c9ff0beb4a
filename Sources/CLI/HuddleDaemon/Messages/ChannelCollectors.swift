import Huddle
import HuddleClient
import MeshNet
import MeshWire

/// The start of one channel's newest messages; it ends with its client or its session.
struct MessageCollector {
    typealias Entry = MessageList.Entry

    /// For all clients together, which makes 64 MiB at the most.
    static let countMaximum: Int = 64
    static let entriesMaximum: Int = 4096
    static let textBytes: Int = 256

    private(set) var entries: [Entry] = []
    private(set) var dropped: Int = 0
    /// What fills it.
    var task: Task<Void, Never>?

    mutating func add(_ entry: Entry) {
        entries.append(entry)
        guard entries.count > Self.entriesMaximum else { return }
        entries.removeFirst(Self.entriesMaximum / 8)
        dropped += Self.entriesMaximum / 8
    }
}

/// Serves the older message operations, which keep a channel's newest messages to be polled.
actor ChannelCollectors: LoopActor {
    /// A channel as a request names it.
    struct Address: Sendable {
        let (session, channel): (String, String)
        let mode: DeliveryMode

        init(_ session: String, _ channel: String?, _ lane: JSON?) {
            (self.session, self.channel) = (session, channel ?? "")
            mode = lane == "fast" ? .unreliable : .reliable
        }
    }

    private struct Key: Hashable {
        let client: ObjectIdentifier
        let session: SessionID
        let channel: String
        let mode: DeliveryMode
    }

    nonisolated let loop: EventLoop
    private let node: Node
    private let sessions: SessionService
    private var collectors: [Key: MessageCollector] = [:]

    init(node: Node, sessions: SessionService) {
        (self.node, self.sessions, loop) = (node, sessions, node.loop)
    }

    func open(_ address: Address, for client: Client) async throws {
        let key: Key = try await key(address, client)
        guard await !client.isClosed, collectors[key] == nil else { return }
        guard collectors.count < MessageCollector.countMaximum else {
            throw ControlFailure(
                "tooMany",
                "too many open channels: the limit is \(MessageCollector.countMaximum)",
                hint: "a channel stays open until the connection that opened it closes"
            )
        }
        collectors[key] = MessageCollector()
        let messages: MailboxSequence<Message> = await node.session(key.session)
            .messages(on: key.channel, mode: key.mode)
        collectors[key]?.task = Task {
            for await message in messages { add(message, to: key) }
            if !Task.isCancelled { collectors[key] = nil }
        }
    }

    func list(_ address: Address, for client: Client) async throws -> MessageList {
        guard let collector = collectors[try await key(address, client)] else {
            throw ControlFailure(
                "notOpen",
                "that channel is not open on this connection",
                hint: "open it with 'messages.open'"
            )
        }
        return MessageList(
            messages: collector.entries.suffix(512),
            count: collector.entries.count,
            dropped: collector.dropped
        )
    }

    /// Sends a text that is padded with dots to `size` bytes, for experiments.
    func send(
        _ text: String,
        paddedTo size: Int64,
        on address: Address,
        key: UInt64,
        isLatest: Bool
    ) async throws {
        let session: Session = try await sessions.find(address.session)
        guard (0...64 << 20).contains(size) else {
            throw ControlFailure("tooLarge", "'bytes' must be between 0 and 64 MiB", exit: 2)
        }
        let padding: Int = max(0, Int(size) - text.utf8.count)
        let payload: [UInt8] = Array(text.utf8) + Array(repeating: 0x2e, count: padding)
        if address.mode == .unreliable {
            try await session.sendFast(payload, on: address.channel, key: key, latest: isLatest)
        } else {
            try await session.send(payload, on: address.channel)
        }
    }

    func close(for client: Client) {
        for key in collectors.keys where key.client == ObjectIdentifier(client) {
            collectors.removeValue(forKey: key)?.task?.cancel()
        }
    }

    private func key(_ address: Address, _ client: Client) async throws -> Key {
        Key(
            client: ObjectIdentifier(client),
            session: try await sessions.find(address.session).id,
            channel: address.channel,
            mode: address.mode
        )
    }

    private func add(_ message: Message, to key: Key) {
        let head: ArraySlice<UInt8> = message.payload.prefix(MessageCollector.textBytes)
        collectors[key]?.add(
            MessageCollector.Entry(
                from: hexadecimal(message.from.bytes),
                text: String(decoding: head, as: UTF8.self),
                bytes: message.payload.count,
                at: loop.now.nanoseconds
            )
        )
    }
}
