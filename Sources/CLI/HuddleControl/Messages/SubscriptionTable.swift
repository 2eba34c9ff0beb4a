import Huddle
import MeshCrypto
import MeshNet
import MeshWire

/// Pushes the messages of one client's subscriptions, only as fast as the client takes them.
///
/// What the client has not taken stays in the node's inbox, where it holds its sender back.
actor SubscriptionTable {
    private struct Entry {
        let feed: MessageFeed
        let task: Task<Void, Never>
        /// Whether the client confirms its messages, rather than the socket by taking them.
        let isAcknowledged: Bool
    }

    private static let limit: Int = 64
    /// About so many bytes are written at a time.
    private static let chunkBytes: Int = 128 << 10

    private let client: ControlPeer
    private var entries: [Int: Entry] = [:]
    /// The number of subscriptions that wait for their session.
    private var openingCount: Int = 0
    private var lastNumber: Int = 0
    private var isClosed: Bool = false

    private nonisolated var loop: EventLoop { client.server.loop }
    nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    init(for client: ControlPeer) { self.client = client }

    func handle(_ request: MessageRequest.Subscription, id: JSON?) {
        switch request {
        case .open(let session, let channel, let mode, let acknowledges):
            guard entries.count + openingCount < Self.limit else {
                let message: String =
                    "a connection has at most \(Self.limit) subscriptions to messages"
                return client.send(Line.failure(ControlFailure("tooMany", message), id: id))
            }
            openingCount += 1
            Task {
                await self.open(
                    session,
                    channel,
                    mode,
                    isAcknowledged: acknowledges && mode == .reliable,
                    id: id
                )
            }
        case .acknowledge(let number, let count):
            guard (1..<lastNumber + 1).contains(number) else { return refuse(number, id: id) }
            if let entry = entries[number], entry.isAcknowledged { entry.feed.confirm(count) }
            if case .some = id { client.send(Line.success(nil, id: id)) }
        case .close(let number):
            guard remove(number) else { return refuse(number, id: id) }
            client.send(Line.success(nil, id: id))
        }
    }

    func close() {
        isClosed = true
        for number in entries.keys { remove(number) }
    }

    @discardableResult
    private func remove(_ number: Int) -> Bool {
        guard let entry = entries.removeValue(forKey: number) else { return false }
        entry.task.cancel()
        entry.feed.close()
        return true
    }

    private func refuse(_ number: Int, id: JSON?) {
        client.send(Line.failure(.request("this connection has no subscription \(number)"), id: id))
    }

    private func open(
        _ session: String,
        _ channel: String,
        _ mode: DeliveryMode,
        isAcknowledged: Bool,
        id: JSON?
    ) async {
        defer { openingCount -= 1 }
        do {
            let feed: MessageFeed = try await client.join(session).feed(on: channel, mode: mode)
            guard !isClosed else { return feed.close() }
            lastNumber += 1
            let task: Task<Void, Never> = Task { [number = lastNumber] in
                await self.push(feed, as: number, isAcknowledged: isAcknowledged)
                await self.announceEnd(of: number, in: session)
            }
            entries[lastNumber] = Entry(feed: feed, task: task, isAcknowledged: isAcknowledged)
            client.send(Line.success(["subscription": lastNumber], id: id))
        } catch {
            client.send(Line.failure(ControlFailure(describing: error), id: id))
        }
    }

    private func push(_ feed: MessageFeed, as number: Int, isAcknowledged: Bool) async {
        var encoder: MessageEncoder = MessageEncoder(subscription: number)
        while await feed.wait() {
            while !client.isDrained { await client.waitUntilDrained() }
            let messages: [Message] = feed.take(bytes: Self.chunkBytes)
            client.send(bytes: encoder.encode(messages))
            guard !isAcknowledged else { continue }
            if !client.isDrained { await client.waitUntilDrained() }
            if !client.isOver { feed.confirm(messages.count) }
        }
    }

    private func announceEnd(of number: Int, in session: String) async {
        guard !Task.isCancelled else { return }
        let failure: ControlFailure = await client.server.endOfSession()
        guard remove(number) else { return }
        let event: EndEvent = EndEvent(
            topic: "messages",
            session: session,
            key: nil,
            subscription: number,
            error: failure
        )
        client.send(Line.event(.ended, event))
    }
}

/// Writes `message` events, each followed by its payload and a newline.
private struct MessageEncoder {
    let subscription: Int
    /// The text up to the length, for each recent sender.
    private var prefixes: [ParticipantID: (name: String, bytes: [UInt8])] = [:]

    init(subscription: Int) { self.subscription = subscription }

    mutating func encode(_ messages: [Message]) -> [UInt8] {
        var bytes: [UInt8] = []
        var last: (sender: ParticipantID, prefix: [UInt8])?
        for message in messages {
            if last?.sender != message.from { last = (message.from, prefix(for: message.sender)) }
            bytes += last?.prefix ?? []
            bytes += Array("\(message.payload.count)}\n".utf8)
            bytes += message.payload
            bytes.append(UInt8(ascii: "\n"))
        }
        return bytes
    }

    private mutating func prefix(for sender: Participant) -> [UInt8] {
        if let known = prefixes[sender.participantID], known.name == sender.name {
            return known.bytes
        }
        let header: JSON = [
            "event": .string(EventKind.message.rawValue),
            "subscription": .count(subscription),
            "from": .string(sender.name.isEmpty ? sender.node.shortFingerprint : sender.name),
            "fingerprint": .string(sender.node.fingerprint),
        ]
        let bytes: [UInt8] = Array(header.description.utf8.dropLast()) + #","length":"#.utf8
        if prefixes.count >= Limits.members { prefixes = [:] }
        prefixes[sender.participantID] = (sender.name, bytes)
        return bytes
    }
}
