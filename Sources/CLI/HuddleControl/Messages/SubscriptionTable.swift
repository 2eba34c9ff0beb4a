import Huddle
import MeshCrypto
import MeshNet
import MeshWire

/// Pushes the messages of one client's subscriptions, only as fast as the client takes them.
///
/// What the client has not taken stays in the node's inbox, where it holds its sender back.
actor SubscriptionTable {
    private final class Entry {
        let number: Int
        let request: MessageRequest.Source
        var feed: MessageFeed
        var task: Task<Void, Never>?
        /// The messages that the client has not acknowledged, of earlier feeds and of this one.
        var unacknowledged: (earlier: Int, current: Int) = (0, 0)

        init(number: Int, request: MessageRequest.Source, feed: MessageFeed) {
            (self.number, self.request, self.feed) = (number, request, feed)
        }
    }

    private static let limit: Int = 64
    /// About so many bytes are written at a time.
    private static let chunkBytes: Int = 128 << 10

    private let client: ControlPeer
    private var entries: [Int: Entry] = [:]
    private var lastNumber: Int = 0
    private var isClosed: Bool = false

    private nonisolated var loop: EventLoop { client.server.loop }
    nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    init(for client: ControlPeer) { self.client = client }

    func handle(_ request: MessageRequest.Subscription, id: JSON?) {
        switch request {
        case .open(let source):
            guard entries.count < Self.limit else {
                let message: String =
                    "a connection has at most \(Self.limit) subscriptions to messages"
                return client.send(Line.failure(ControlFailure("tooMany", message), id: id))
            }
            client.runInOrder { await self.open(source, id: id) }
        case .acknowledge(let number, let count):
            guard (1..<lastNumber + 1).contains(number) else { return refuse(number, id: id) }
            if let entry = entries[number], entry.request.acknowledges,
                !acknowledge(count, of: entry)
            {
                let message: String = "'count' exceeds the messages that have not been acknowledged"
                return client.send(Line.failure(.request(message), id: id))
            }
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
        entry.task?.cancel()
        entry.feed.close()
        return true
    }

    private func refuse(_ number: Int, id: JSON?) {
        client.send(Line.failure(.request("this connection has no subscription \(number)"), id: id))
    }

    private func acknowledge(_ count: Int, of entry: Entry) -> Bool {
        let (earlier, current): (Int, Int) = entry.unacknowledged
        guard count <= earlier + current else { return false }
        entry.feed.confirm(max(count - earlier, 0))
        entry.unacknowledged = (max(earlier - count, 0), current - max(count - earlier, 0))
        return true
    }

    private func open(_ source: MessageRequest.Source, id: JSON?) async {
        do {
            let session: Session = try await client.join(source.session)
            let feed: MessageFeed = await session.feed(on: source.channel, mode: source.mode)
            guard !isClosed else { return feed.close() }
            lastNumber += 1
            let entry: Entry = Entry(number: lastNumber, request: source, feed: feed)
            entries[entry.number] = entry
            entry.task = Task { await self.serve(entry, in: session) }
            client.send(Line.success(["subscription": entry.number], id: id))
        } catch {
            client.send(Line.failure(ControlFailure(describing: error), id: id))
        }
    }

    /// Pushes messages until the subscription ends; it goes on if a partition has only interrupted the session.
    private func serve(_ entry: Entry, in first: Session) async {
        var session: Session = first
        while true {
            let follower: Task<GroupSessionError?, Never> = Task { [session] in
                await self.follow(session, for: entry)
            }
            await push(entry)
            if Task.isCancelled { return follower.cancel() }
            let source: MessageRequest.Source = entry.request
            guard await follower.value?.isInterruption == true,
                (try? await client.server.session(source.session)) != nil,
                let next = try? await client.join(source.session)
            else { break }
            let feed: MessageFeed = await next.feed(on: source.channel, mode: source.mode)
            guard !Task.isCancelled else { return feed.close() }
            exchange(&entry.feed, with: feed).close()
            entry.unacknowledged = (entry.unacknowledged.earlier + entry.unacknowledged.current, 0)
            session = next
            announceGap(in: entry)
        }
        let failure: ControlFailure = await client.server.endOfSession()
        guard remove(entry.number) else { return }
        let event: EndEvent = EndEvent(
            topic: "messages",
            session: entry.request.session,
            key: nil,
            subscription: entry.number,
            error: failure
        )
        client.send(Line.event(.ended, event))
    }

    /// Announces the times that this node was out of touch, and returns why its participation ended.
    private func follow(_ session: Session, for entry: Entry) async -> GroupSessionError? {
        let feed: MessageFeed = entry.feed
        defer { feed.finish() }
        for await event in await session.events {
            if case .back = event { announceGap(in: entry) }
            if case .invalidated(let reason) = event { return reason }
        }
        return nil
    }

    private func announceGap(in entry: Entry) {
        client.send(Line.event(.gap, ["subscription": entry.number]))
    }

    private func push(_ entry: Entry) async {
        var encoder: MessageEncoder = MessageEncoder(subscription: entry.number)
        let feed: MessageFeed = entry.feed
        while await feed.wait() {
            while !client.isDrained { await client.waitUntilDrained() }
            let messages: [Message] = feed.take(bytes: Self.chunkBytes)
            client.send(bytes: encoder.encode(messages))
            if entry.request.acknowledges {
                entry.unacknowledged.current += messages.count
                continue
            }
            if !client.isDrained { await client.waitUntilDrained() }
            if !client.isOver { feed.confirm(messages.count) }
        }
    }
}

extension GroupSessionError {
    /// Whether a partition or a merge may have caused it, rather than somebody's decision.
    fileprivate var isInterruption: Bool {
        switch self {
        case .reconnectTimedOut, .ended(by: nil): true
        default: false
        }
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
