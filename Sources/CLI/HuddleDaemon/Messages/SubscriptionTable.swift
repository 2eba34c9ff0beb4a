import Huddle
import MeshNet
import MeshWire

/// Pushes the messages of one client's subscriptions, only as fast as the client takes them.
///
/// What the client has not taken stays in the node's inbox, where it holds its sender back.
actor SubscriptionTable: LoopActor {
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

    nonisolated let loop: EventLoop
    private let client: Client
    private let node: Node
    private let sessions: SessionService
    private var entries: [Int: Entry] = [:]
    private var lastNumber: Int = 0
    private var isClosed: Bool = false

    private var link: any ClientLink { client.link }

    init(for client: Client, node: Node, sessions: SessionService) {
        (self.client, self.node, self.sessions, loop) = (client, node, sessions, node.loop)
    }

    func handle(_ request: MessageRequest.Subscription, tag: RequestTag) {
        switch request {
        case .open(let source):
            guard entries.count < Self.limit else {
                let message: String =
                    "a connection has at most \(Self.limit) subscriptions to messages"
                return link.send(.failure(tag, ControlFailure("tooMany", message)))
            }
            client.runInOrder { await self.open(source, tag: tag) }
        case .acknowledge(let number, let count):
            guard (1..<lastNumber + 1).contains(number) else { return refuse(number, tag: tag) }
            if let entry = entries[number], entry.request.acknowledges,
                !acknowledge(count, of: entry)
            {
                let message: String = "'count' exceeds the messages that have not been acknowledged"
                return link.send(.failure(tag, .request(message)))
            }
            if case .some = tag.id { link.send(.response(tag, nil)) }
        case .close(let number):
            guard remove(number) else { return refuse(number, tag: tag) }
            link.send(.response(tag, nil))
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

    private func refuse(_ number: Int, tag: RequestTag) {
        link.send(.failure(tag, .request("this connection has no subscription \(number)")))
    }

    private func acknowledge(_ count: Int, of entry: Entry) -> Bool {
        let (earlier, current): (Int, Int) = entry.unacknowledged
        guard count <= earlier + current else { return false }
        entry.feed.confirm(max(count - earlier, 0))
        entry.unacknowledged = (max(earlier - count, 0), current - max(count - earlier, 0))
        return true
    }

    private func open(_ source: MessageRequest.Source, tag: RequestTag) async {
        do {
            let session: Session = try await sessions.joinForMessages(source.session)
            let feed: MessageFeed = await session.feed(on: source.channel, mode: source.mode)
            guard !isClosed else { return feed.close() }
            lastNumber += 1
            let entry: Entry = Entry(number: lastNumber, request: source, feed: feed)
            entries[entry.number] = entry
            entry.task = Task { await self.serve(entry, in: session) }
            link.send(.response(tag, ["subscription": entry.number]))
        } catch {
            link.send(.failure(tag, ControlFailure(describing: error)))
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
                (try? await sessions.find(source.session)) != nil,
                let next = try? await sessions.joinForMessages(source.session)
            else { break }
            let feed: MessageFeed = await next.feed(on: source.channel, mode: source.mode)
            guard !Task.isCancelled else { return feed.close() }
            exchange(&entry.feed, with: feed).close()
            entry.unacknowledged = (entry.unacknowledged.earlier + entry.unacknowledged.current, 0)
            session = next
            announceGap(in: entry)
        }
        let failure: ControlFailure = await node.endOfSessionFailure
        guard remove(entry.number) else { return }
        let event: EndEvent = EndEvent(
            topic: "messages",
            session: entry.request.session,
            key: nil,
            subscription: entry.number,
            error: failure
        )
        link.send(.event(.ended, event))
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
        link.send(.event(.gap, ["subscription": entry.number]))
    }

    private func push(_ entry: Entry) async {
        let feed: MessageFeed = entry.feed
        while await feed.wait() {
            while !link.isDrained { await client.waitUntilDrained() }
            let messages: [Message] = feed.take(bytes: Self.chunkBytes)
            link.send(.messages(messages, subscription: entry.number))
            if entry.request.acknowledges {
                entry.unacknowledged.current += messages.count
                continue
            }
            if !link.isDrained { await client.waitUntilDrained() }
            if !link.isOver { feed.confirm(messages.count) }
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
