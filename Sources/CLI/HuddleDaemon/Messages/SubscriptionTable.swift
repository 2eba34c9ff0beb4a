import Huddle
import HuddleClient
import MeshNet
import MeshWire

/// Pushes the messages of one client's subscriptions, only as fast as the client takes them.
///
/// What the client has not taken stays in the node's inbox, where it holds its sender back.
actor SubscriptionTable: LoopActor {
    private final class Entry {
        let number: Int
        let request: MessageRequest.Source
        let start: Instant
        var feed: MessageFeed
        var task: Task<Void, Never>?
        var publishers: KnownPublishers = KnownPublishers()
        /// Whether no message has followed its last `gap`.
        var isInGap: Bool = false
        var unacknowledged: UnconfirmedMessages = UnconfirmedMessages()
        /// What other clients of this node publish, if the client has asked for that.
        var inbox: LocalInbox?

        init(number: Int, request: MessageRequest.Source, feed: MessageFeed, start: Instant) {
            (self.number, self.request, self.feed, self.start) = (number, request, feed, start)
        }
    }

    private static let limit: Int = 64
    /// About so many bytes are written at a time.
    private static let chunkBytes: Int = 128 << 10
    private static let retryInterval: Duration = .milliseconds(250)

    nonisolated let loop: EventLoop
    private let client: Client
    private let node: Node
    private let sessions: SessionService
    private let gaps: GapService
    private let bus: LocalBus
    private var entries: [Int: Entry] = [:]
    private var lastNumber: Int = 0
    private var isClosed: Bool = false

    private var link: any ClientLink { client.link }

    init(for client: Client, node: Node, sessions: SessionService, gaps: GapService, bus: LocalBus)
    {
        (self.gaps, self.bus) = (gaps, bus)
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
                !entry.unacknowledged.confirm(count)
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
        if let inbox = entry.inbox {
            bus.assumeIsolated { $0.remove(inbox) }
            inbox.assumeIsolated { $0.close() }
        }
        return true
    }

    private func refuse(_ number: Int, tag: RequestTag) {
        link.send(.failure(tag, .request("this connection has no subscription \(number)")))
    }

    private func open(_ source: MessageRequest.Source, tag: RequestTag) async {
        do {
            let use: SessionService.Use<MessageFeed> = try await attach(to: source)
            let (session, feed): (Session, MessageFeed) = (use.session, use.reader)
            guard !isClosed else {
                feed.close()
                return await sessions.leases.release(session)
            }
            lastNumber += 1
            let entry: Entry = Entry(
                number: lastNumber,
                request: source,
                feed: feed,
                start: loop.now
            )
            entries[entry.number] = entry
            // Without the preference, each message would wake the task on another thread first.
            entry.task = Task(executorPreference: node.executor) { [lastNumber] in
                await self.serve(lastNumber, in: session)
            }
            if source.isLocal { openInbox(for: entry, in: session) }
            link.send(.response(tag, ["subscription": entry.number]))
            if !use.isAnnounced { announceLoss(in: entry.number) }
        } catch {
            link.send(.failure(tag, ControlFailure(describing: error)))
        }
    }

    private func attach(
        to source: MessageRequest.Source
    ) async throws -> SessionService.Use<MessageFeed> {
        try await sessions.acquire(source.session) {
            await $0.feed(on: source.channel, mode: source.mode)
        }
    }

    /// Joins an interrupted session again, and waits while the room has no quorum for that.
    private func reattach(
        to source: MessageRequest.Source
    ) async -> SessionService.Use<MessageFeed>? {
        while !Task.isCancelled, (try? await sessions.find(source.session)) != nil {
            do {
                return try await attach(to: source)
            } catch let error as HuddleError where [.suspended, .timedOut].contains(error.kind) {
                await loop.sleep(for: Self.retryInterval)
            } catch {
                break
            }
        }
        return nil
    }

    /// Pushes messages until the subscription ends; it goes on if a partition has only interrupted the session.
    private func serve(_ number: Int, in first: Session) async {
        guard let entry = entries[number] else { return await sessions.leases.release(first) }
        var session: Session = first
        while true {
            let end: GroupSessionError? = await push(entry, in: session)
            await sessions.leases.release(session)
            if Task.isCancelled { return }
            guard end?.isInterruption == true, let use = await reattach(to: entry.request) else {
                break
            }
            let (next, feed): (Session, MessageFeed) = (use.session, use.reader)
            guard !Task.isCancelled else {
                feed.close()
                return await sessions.leases.release(next)
            }
            exchange(&entry.feed, with: feed).close()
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

    /// Pushes the messages and the gaps of one participation, and returns why that has ended.
    private func push(_ entry: Entry, in session: Session) async -> GroupSessionError? {
        let topic: GapService.Topic = GapService.Topic(session.id, entry.request.channel)
        let listener: Int = await gaps.addListener { [number = entry.number, start = entry.start] in
            guard $0.concerns(topic, since: start) else { return }
            self.assumeIsolated { $0.announceLoss(in: number) }
        }
        let follower: Task<GroupSessionError?, Never> = Task { await follow(session, for: entry) }
        let departures: Task<Void, Never> = Task {
            for await change in await session.turnover() where entry.publishers.apply(change) {
                announceLoss(in: entry.number)
            }
        }
        await push(entry)
        departures.cancel()
        await gaps.removeListener(listener)
        if Task.isCancelled { follower.cancel() }
        return await follower.value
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

    /// The fast lane promises nothing, so a lost message is no gap there.
    private func announceLoss(in number: Int) {
        if let entry = entries[number], entry.request.mode == .reliable { announceGap(in: entry) }
    }

    private func announceGap(in entry: Entry) {
        guard !exchange(&entry.isInGap, with: true) else { return }
        link.send(.event(.gap, ["subscription": entry.number]))
    }

    private func push(_ entry: Entry) async {
        let feed: MessageFeed = entry.feed
        while await feed.wait() {
            while !link.isDrained, !Task.isCancelled { await client.waitUntilDrained() }
            if Task.isCancelled { return }
            let (messages, areAwaited): ([Message], Bool) = feed.take(bytes: Self.chunkBytes)
            var sender: ParticipantID?
            for message in messages where exchange(&sender, with: message.from) != message.from {
                if entry.publishers.note(message.from) { announceLoss(in: entry.number) }
            }
            await send(messages, areAwaited: areAwaited, in: entry, confirm: feed.confirm)
        }
    }

    private func openInbox(for entry: Entry, in session: Session) {
        let inbox: LocalInbox = LocalInbox(on: loop)
        let topic: LocalBus.Topic = LocalBus.Topic(
            session,
            entry.request.channel,
            entry.request.mode
        )
        entry.inbox = inbox
        bus.assumeIsolated { $0.add(inbox, of: client, for: topic) }
        Task {
            for await _ in inbox.changes() { await push(inbox, to: entry) }
        }
    }

    private func push(_ inbox: LocalInbox, to entry: Entry) async {
        while true {
            while !link.isDrained, !isClosed { await client.waitUntilDrained() }
            guard let (messages, areAwaited) = await inbox.take() else { return }
            await send(messages, areAwaited: areAwaited, in: entry) { count in
                inbox.assumeIsolated { $0.confirm(count) }
            }
        }
    }

    /// Sends messages, and calls `confirm` as the client acknowledges them, or else when its socket has them.
    private func send(
        _ messages: [Message],
        areAwaited: Bool,
        in entry: Entry,
        confirm: @escaping (Int) -> Void
    ) async {
        let acknowledges: Bool = entry.request.acknowledges
        // No suspension may come between this and the write, or a `gap` sent then would hide the next one.
        if !messages.isEmpty { entry.isInGap = false }
        link.send(
            .messages(messages, subscription: entry.number, areAwaited: areAwaited && acknowledges)
        )
        guard !acknowledges else {
            return entry.unacknowledged.append(messages.count, confirm: confirm)
        }
        if !link.isDrained { await client.waitUntilDrained() }
        if !link.isOver { confirm(messages.count) }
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
