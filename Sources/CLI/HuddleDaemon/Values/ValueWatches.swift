import Huddle
import HuddleClient
import MeshNet
import MeshWire

/// One client's subscriptions to values.
actor ValueWatches: LoopActor {
    /// The values that a client has asked for, in its own words.
    struct Selection: Sendable {
        let (session, key, prefix): (String?, String?, String?)

        /// What all selected keys begin with.
        var start: String { key ?? prefix ?? "" }

        func contains(_ name: String) -> Bool {
            key?.utf8.elementsEqual(name.utf8) != false
                && name.utf8.starts(with: (prefix ?? "").utf8)
        }
    }

    /// The bytes of events from one import or merge that are sent in one turn.
    private static let burstBytes: Int = 64 << 10

    nonisolated let loop: EventLoop
    private let node: Node
    private let rooms: RoomService
    private let currency: WatchCurrency
    private var tasks: [Int: Task<Void, Never>] = [:]
    private var feeds: [Int: ValueFeed] = [:]
    /// Follows `currency` from the first watch on.
    private var reporter: Task<Void, Never>?
    /// What the client has been told last.
    private var isOutdated: Bool = false
    private var lastNumber: Int = 0
    private var isClosed: Bool = false

    init(node: Node, rooms: RoomService) {
        self.node = node
        self.rooms = rooms
        loop = node.loop
        currency = WatchCurrency(node: node)
    }

    /// Sends the changes from now on; with `sendsInitial`, the response has the values from which they start.
    func add(
        _ selection: Selection,
        of values: Values,
        sendsInitial: Bool,
        for client: Client
    ) async throws -> ClientOutput.Body? {
        await startReporting(to: client)
        if await currency.check() { report(isOutdated: true, to: client) }
        let limit: Int = !sendsInitial ? 0 : selection.key == nil ? .max : 1
        let watch: Values.Watch = await values.watch(
            prefix: selection.start,
            replays: false,
            initialLimit: limit
        )
        guard !isClosed else { return nil }
        guard tasks.count < ControlMessage.pendingMaximum else {
            throw ControlFailure(
                "tooMany",
                "too many subscriptions to values: the limit is \(ControlMessage.pendingMaximum)",
                hint: "subscribe without a key to receive all of them"
            )
        }
        lastNumber += 1
        // With this preference, a change is sent before any timer that is set after it fires.
        tasks[lastNumber] = Task(executorPreference: loop) {
            [lastNumber, feed = watch.feed, changes = watch.changes] in
            await self.follow((feed, changes), selection, number: lastNumber, for: client)
        }
        guard sendsInitial else {
            guard isOutdated else { return nil }
            return JSON.record(["isOutdated": .bool(true)])
        }
        // A single key's listing may hold a longer key instead.
        let isSelected: Bool =
            watch.initial.parts.first?.values.first.map { selection.contains($0.key) } == true
        return StoredValues(
            listing: isSelected ? watch.initial : ValueListing(),
            isOutdated: isOutdated
        )
    }

    func close() {
        isClosed = true
        for number in tasks.keys.sorted() { tasks[number]?.cancel() }
        reporter?.cancel()
    }

    private func startReporting(to client: Client) async {
        guard reporter == nil else { return }
        let updates: MailboxSequence<RoomUpdate> = await node.updates()
        guard reporter == nil, !isClosed else { return }
        reporter = Task {
            await currency.follow(updates) { await self.reportChange(to: client) }
        }
    }

    private func reportChange(to client: Client) async {
        if await !currency.isOutdated {
            // The missed changes come first. Only those of a large step take more than a turn to send.
            repeat {
                guard (try? await node.pause(for: .milliseconds(20))) != nil else { return }
            } while feeds.values.contains(where: \.isInLargeStep)
        }
        report(isOutdated: await currency.isOutdated, to: client)
    }

    private func report(isOutdated: Bool, to client: Client) {
        guard exchange(&self.isOutdated, with: isOutdated) != isOutdated, !tasks.isEmpty else {
            return
        }
        client.link.send(.event(isOutdated ? .outdated : .current, JSON.object([])))
    }

    /// A watch of the room's values continues in the room that replaces an unused one.
    private func follow(
        _ first: (feed: ValueFeed, changes: MailboxSequence<ValueChange>),
        _ selection: Selection,
        number: Int,
        for client: Client
    ) async {
        defer {
            tasks[number] = nil
            feeds[number] = nil
        }
        var next: (feed: ValueFeed, changes: MailboxSequence<ValueChange>)? = first
        while let (feed, changes) = next {
            feeds[number] = feed
            guard await send(changes, of: feed, selection, to: client) else {
                let failure: ControlFailure = ControlFailure(
                    "fellBehind",
                    "the watch fell behind, and changes were missed",
                    hint: "read the changes faster, and watch again with the initial values",
                    exit: 4
                )
                return end(selection, with: failure, on: client.link)
            }
            guard selection.session ?? "room" == "room" else { break }
            let replacement = await rooms.replacement()?.shared.values.watch(
                prefix: selection.start,
                replays: true
            )
            next = replacement.map { ($0.feed, $0.changes) }
        }
        guard !isClosed, await !node.isStopped else { return }
        end(selection, with: await node.endOfSessionFailure, on: client.link)
    }

    /// Sends changes until they end, and returns `false` as soon as one is missing.
    private func send(
        _ changes: MailboxSequence<ValueChange>,
        of feed: ValueFeed,
        _ selection: Selection,
        to client: Client
    ) async -> Bool {
        var burst: Int = 0
        for await change in changes {
            guard !feed.hasDropped else { return false }
            let value: StoredValue = StoredValue(key: change.key, value: change.value)
            if selection.contains(change.key) {
                // A merge may undo a change from a side that is not primary, so the warning comes first.
                if !isOutdated, await currency.check() { report(isOutdated: true, to: client) }
                client.link.send(.event(.value, value))
            }
            guard feed.isInLargeStep else { continue }
            burst += value.byteCount
            guard burst > Self.burstBytes else { continue }
            burst = 0
            await client.waitUntilDrained()
            await loop.sleep(for: .microseconds(200))
            if Task.isCancelled { break }
        }
        return true
    }

    private func end(_ selection: Selection, with failure: ControlFailure, on link: any ClientLink)
    {
        link.send(
            .event(
                .ended,
                EndEvent(
                    topic: "values",
                    session: selection.session,
                    key: selection.key,
                    error: failure
                )
            )
        )
    }
}
