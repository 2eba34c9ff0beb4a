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
        let output: SubscriptionOutput
        var session: Session
        var feeds: FeedSet
        var task: Task<Void, Never>?
        var publishers: KnownPublishers = KnownPublishers()
        /// What other clients of this node publish, if the client has asked for that.
        var local: (inbox: LocalInbox, task: Task<Void, Never>)?
        /// Whether it takes no more messages, and ends after its backlog.
        var isDraining: Bool = false

        init(number: Int, request: MessageRequest.Source, use: Use, client: Client) {
            self.number = number
            self.request = request
            session = use.session
            feeds = use.reader.feeds
            start = client.loop.now
            output = SubscriptionOutput(number: number, request: request, client: client)
        }
    }

    private typealias Use = SessionService.Use<(feeds: FeedSet, isAnnounced: Bool)>

    private static let limit: Int = 64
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
            if entries[number]?.output.assumeIsolated({ $0.acknowledge(count) }) == false {
                let message: String = "'count' exceeds the messages that have not been acknowledged"
                return link.send(.failure(tag, .request(message)))
            }
            if case .some = tag.id { link.send(.response(tag, nil)) }
        case .drain(let number):
            guard let entry = entries[number] else { return refuse(number, tag: tag) }
            drain(entry)
            if case .some = tag.id { link.send(.response(tag, nil)) }
        case .close(let number):
            guard remove(number) else { return refuse(number, tag: tag) }
            link.send(.response(tag, nil))
        }
    }

    func close() {
        isClosed = true
        for number in entries.keys.sorted() { remove(number) }
    }

    @discardableResult
    private func remove(_ number: Int) -> Bool {
        guard let entry = entries.removeValue(forKey: number) else { return false }
        entry.task?.cancel()
        entry.output.assumeIsolated { $0.close() }
        entry.feeds.close()
        if let inbox = entry.local?.inbox {
            bus.assumeIsolated { $0.remove(inbox) }
            inbox.assumeIsolated { $0.close() }
        }
        return true
    }

    private func drain(_ entry: Entry) {
        guard !exchange(&entry.isDraining, with: true) else { return }
        Task { [session = entry.session, feeds = entry.feeds] in await session.drain(feeds) }
        guard let inbox = entry.local?.inbox else { return }
        bus.assumeIsolated { $0.remove(inbox) }
        inbox.assumeIsolated { $0.wake() }
    }

    private func refuse(_ number: Int, tag: RequestTag) {
        link.send(.failure(tag, .request("this connection has no subscription \(number)")))
    }

    private func open(_ source: MessageRequest.Source, tag: RequestTag) async {
        do {
            let use: Use = try await attach(to: source)
            let session: Session = use.session
            guard !isClosed else {
                use.reader.feeds.close()
                return await sessions.leases.release(session)
            }
            lastNumber += 1
            let entry: Entry = Entry(
                number: lastNumber,
                request: source,
                use: use,
                client: client
            )
            entries[entry.number] = entry
            // Without the preference, each message would wake the task on another thread first.
            entry.task = Task(executorPreference: node.executor) { [lastNumber] in
                await self.serve(lastNumber, in: session)
            }
            if source.isLocal { openInbox(for: entry, in: session) }
            link.send(.response(tag, OpenedSubscription(entry.number, to: source.selector)))
            if !use.isAnnounced || !use.reader.isAnnounced { announceLoss(in: entry.number) }
        } catch {
            link.send(.failure(tag, ControlFailure(describing: error)))
        }
    }

    private func attach(to source: MessageRequest.Source) async throws -> Use {
        try await sessions.acquire(source.session) { await $0.feeds(for: source.selector) }
    }

    /// Joins an interrupted session again, and waits while the room has no quorum for that.
    private func reattach(to source: MessageRequest.Source) async -> Use? {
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
        while true {
            let end: GroupSessionError? = await push(entry, in: entry.session)
            await sessions.leases.release(entry.session)
            if Task.isCancelled { return }
            if entry.isDraining { return await finishDraining(entry) }
            guard end?.isInterruption == true, let use = await reattach(to: entry.request) else {
                break
            }
            guard !Task.isCancelled else {
                use.reader.feeds.close()
                return await sessions.leases.release(use.session)
            }
            exchange(&entry.feeds, with: use.reader.feeds).close()
            if entry.isDraining { entry.feeds.seal() }
            entry.session = use.session
            await entry.output.announceGap()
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

    /// The subscription stays open, so that the client can acknowledge its last messages.
    private func finishDraining(_ entry: Entry) async {
        await entry.local?.task.value
        await entry.output.flush()
        if entries[entry.number] != nil {
            link.send(.event(.drained, ["subscription": entry.number]))
        }
    }

    /// Pushes the messages and the gaps of one participation, and returns why that has ended.
    private func push(_ entry: Entry, in session: Session) async -> GroupSessionError? {
        let listener: Int = await gaps.addListener {
            [number = entry.number, selector = entry.request.selector, start = entry.start] in
            guard $0.concerns(selector, in: session.id, since: start) else { return }
            self.assumeIsolated { $0.announceLoss(in: number) }
        }
        let follower: Task<GroupSessionError?, Never> = Task { await follow(session, for: entry) }
        let departures: Task<Void, Never> = Task {
            for await change in await session.turnover() where entry.publishers.apply(change) {
                announceLoss(in: entry.number)
            }
        }
        await withDiscardingTaskGroup {
            [feeds = entry.feeds.feeds, number = entry.number, output = entry.output] group in
            for await feed in feeds {
                group.addTask { await self.push(feed, to: output, of: number) }
            }
        }
        departures.cancel()
        await gaps.removeListener(listener)
        if Task.isCancelled || entry.isDraining { follower.cancel() }
        return await follower.value
    }

    /// Announces the times that this node was out of touch, and returns why its participation ended.
    private func follow(_ session: Session, for entry: Entry) async -> GroupSessionError? {
        let feeds: FeedSet = entry.feeds
        defer { feeds.finish() }
        let events: MailboxSequence<SessionEvent> = await session.events
        // The feeds were opened before the join, which may have reached a later session of that name.
        if await session.hasReplaced(feeds) { return .ended(by: nil) }
        for await event in events {
            if case .back = event { await entry.output.announceGap() }
            if case .invalidated(let reason) = event { return reason }
        }
        return nil
    }

    /// The fast lane promises nothing, so a lost message is no gap there.
    private func announceLoss(in number: Int) {
        guard let entry = entries[number], entry.request.selector.mode != .unreliable else {
            return
        }
        entry.output.assumeIsolated { $0.announceGap() }
    }

    private func push(_ feed: MessageFeed, to output: SubscriptionOutput, of number: Int) async {
        while await feed.wait(), await output.waitForSpace(on: feed.mode) {
            let (messages, areAwaited): ([Message], Bool) = feed.take(
                bytes: SubscriptionOutput.chunkBytes
            )
            var sender: ParticipantID?
            for message in messages
            where message.mode == .reliable && exchange(&sender, with: message.from) != message.from
            {
                if entries[number]?.publishers.note(message.from) == true {
                    announceLoss(in: number)
                }
            }
            await output.send(messages, areAwaited: areAwaited) { feed.confirm($0) }
        }
    }

    private func openInbox(for entry: Entry, in session: Session) {
        let inbox: LocalInbox = LocalInbox(on: loop)
        bus.assumeIsolated { [selector = entry.request.selector] in
            $0.add(inbox, of: client, for: selector, in: session.id)
        }
        let task: Task<Void, Never> = Task {
            for await _ in inbox.changes() {
                await push(inbox, to: entry.output)
                if entry.isDraining, await inbox.isEmpty { return }
            }
        }
        entry.local = (inbox, task)
    }

    private func push(_ inbox: LocalInbox, to output: SubscriptionOutput) async {
        while await output.waitForSpace(), let (messages, areAwaited) = await inbox.take() {
            await output.send(messages, areAwaited: areAwaited) { count in
                inbox.assumeIsolated { $0.confirm(count) }
            }
        }
    }
}

/// The response to `messages.subscribe`.
private struct OpenedSubscription: Encodable {
    let subscription: Int
    /// Present if the name looks like another system's wildcard, which may also be a channel's real name.
    let warning: String?

    init(_ number: Int, to selector: ChannelSelector) {
        subscription = number
        warning = selector.name.first(where: "*#>".contains).map {
            "'\($0)' is no wildcard, and matches only itself; to get several channels, subscribe to their prefix"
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
