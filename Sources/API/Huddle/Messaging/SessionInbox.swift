import MeshEngine
import MeshMessaging
import MeshSession
import MeshTransport
import MeshWire

/// Queues one session's incoming messages by channel, and reports on its outgoing ones.
final class SessionInbox {
    private struct WeakFeedSet {
        weak var value: FeedSet?
    }

    let origin: FeedSet.Origin = FeedSet.Origin()
    private let session: SessionContext
    /// Whether a reliable channel counts as read from its first message on, as in a daemon.
    private let opensChannels: Bool
    private let failures: FailureLog = FailureLog()
    /// `nil` once the session is over; the log ends when the last pending send has released it too.
    private var failureSink: FailureSink?
    private let backPressure: Broadcast<BackPressure> = Broadcast(capacity: 256)
    private let notices: Broadcast<Notice> = Broadcast(capacity: 256)

    private var queues: [(channel: Channel, queue: SharedReadQueue)] = []
    private var queueIndices: [Channel: Int] = [:]
    /// The number of queues at which the unused ones are removed next.
    private var queueLimit: Int = 1024
    /// Weak, because a client's request can fail after it has opened one.
    private var feedSets: [WeakFeedSet] = []
    /// Where each stream's messages go; emptied when a queue is replaced or a participant changes.
    private var routes: [UInt64: (queue: SharedReadQueue, sender: Sender)] = [:] {
        didSet { lastRoute = nil }
    }
    private var lastRoute: (stream: UInt64, queue: SharedReadQueue, sender: Sender)?

    init(_ session: SessionContext, opensChannels: Bool) {
        self.session = session
        self.opensChannels = opensChannels
        failureSink = FailureSink(failures)
    }

    // MARK: Readers

    /// Returns a channel's queue; `renewing` replaces one that ended with an earlier participation.
    func queue(_ channel: Channel, renewing: Bool = false) -> SharedReadQueue {
        let index: Int? = queueIndices[channel]
        if let index, !renewing || session.isOver || !queues[index].queue.update(\.isFinished) {
            return queues[index].queue
        }
        let queue: SharedReadQueue = SharedReadQueue(
            session: session.id,
            channel: channel,
            scheduler: session.port.readers
        )
        if session.isOver { queue.update { $0.finish() } }
        if let index {
            queues[index].queue = queue
            routes = [:]
        } else {
            if queues.count >= queueLimit { removeUnusedQueues() }
            queueIndices[channel] = queues.count
            queues.append((channel, queue))
        }
        assert(queueIndices.count == queues.count)
        return queue
    }

    /// Returns a new reader of a channel, once the members that publish know of it.
    func subscribe(to channel: Channel) async -> MailboxSequence<Message> {
        let interest: DeclaredInterest = DeclaredInterest(session.port)
        let reader: MailboxSequence<Message> = queue(channel).subscribe(interest: interest)
        await announce(interest, ChannelSelector(channel.name))
        return reader
    }

    /// The same for a client's subscription; also returns whether all publishers in reach have confirmed it.
    func open(_ selector: ChannelSelector) async -> (feeds: FeedSet, isAnnounced: Bool) {
        let set: FeedSet = FeedSet(selector, interest: DeclaredInterest(session.port), of: origin)
        if selector.isPrefix {
            feedSets.removeAll { $0.value?.isOpen != true }
            feedSets.append(WeakFeedSet(value: set))
            for (channel, queue) in queues where !queue.update(\.isEmpty) {
                set.attach(queue, of: channel)
            }
            // The next batch of each stream then finds the new reader.
            routes = [:]
        } else {
            for channel in [Channel(selector.name), Channel(selector.name, lane: .fast)]
            where selector.matches(channel) { set.attach(queue(channel), of: channel) }
        }
        return (set, await announce(set.interest, selector))
    }

    /// A publisher's queue can hold megabytes for a slow reader, which no later subscriber would get.
    func drain(_ set: FeedSet) async {
        set.interest.withdraw()
        _ = await session.port.perform {
            .interest(.flush($0, set.selector.interest(in: session.id)))
        }
        set.seal()
    }

    @discardableResult
    private func announce(_ interest: DeclaredInterest, _ selector: ChannelSelector) async -> Bool {
        // Nothing is published on a name that is too long, and the daemons' own channels are never filtered.
        guard !session.isOver, selector.name.utf8.count <= Channel.nameLimit,
            !Publication.isInternal(selector.name)
        else { return true }
        return await interest.announce(selector.interest(in: session.id), on: session.port)
    }

    func subscribeToFailures() -> MailboxSequence<MessengerError> { failures.broadcast.subscribe() }
    func subscribeToBackPressure() -> MailboxSequence<BackPressure> { backPressure.subscribe() }
    func subscribeToNotices() -> MailboxSequence<Notice> { notices.subscribe() }

    // MARK: Events

    func receive(_ batch: MessageBatch) {
        let stream: UInt64 = batch.stream
        if lastRoute?.stream != stream {
            lastRoute = routes[stream].map { (stream, $0.queue, $0.sender) }
        }
        if let (_, queue, sender) = lastRoute {
            return queue.update { $0.append(batch, annotation: sender) }
        }
        let channel: Channel = batch.header.flow.channel
        let prefixReaders: [FeedSet] = feedSets.compactMap(\.value).filter {
            $0.isOpen && $0.selector.matches(channel)
        }
        for set in prefixReaders { set.attach(queue(channel), of: channel) }
        // Fast messages hold no credit, so the number of unread fast channels needs its own limit.
        if channel.lane == .fast, queues.count >= ReadQueue.unclaimedTopics,
            queueIndices[channel] == nil
        {
            let unread = queues.filter { $0.channel.lane == .fast && !$0.queue.update(\.isOpen) }
            if unread.count >= ReadQueue.unclaimedTopics {
                return unread[0].queue.update { $0.drop(batch) }
            }
        }
        if opensChannels, channel.lane == .reliable { queue(channel).update { $0.open() } }
        if routes.count >= FlowControl.channelsPerSession { routes = [:] }
        let sender: Participant = session.profiles.participant(batch.sender)
        routes[stream] = (queue(channel), Sender(sender, flow: batch.header.flow))
        receive(batch)
    }

    func receive(_ notice: Notice) { notices.send(notice) }

    func reportBackPressure(_ pressure: BackPressure) { backPressure.send(pressure) }

    func reportUntilDrained() {
        for (_, queue) in queues { queue.update { $0.reportUntilDrained() } }
    }

    func remove(coveredBy cut: StateCut) {
        for (_, queue) in queues { queue.update { $0.remove(coveredBy: cut) } }
    }

    /// Makes the next messages describe their senders again.
    func forgetSenders() { routes = [:] }

    /// Lets the application post before this node is a participant.
    func holdSends() {
        guard !session.port.isStopping, let failureSink else { return }
        session.port.sends.hold(session.sendKey, failures: failureSink)
    }

    /// Lets the application send, now that this node is a participant.
    func openSends() {
        guard !session.port.isStopping, let failureSink else { return }
        session.port.sends.open(session.sendKey, failures: failureSink)
    }

    /// Replaces the queues that ended with the last participation.
    func renewQueues(keepingUnclaimed: Bool) {
        for (channel, _) in queues {
            let queue: SharedReadQueue = queue(channel, renewing: true)
            if !keepingUnclaimed { queue.update { $0.removeUnclaimed() } }
        }
    }

    func endParticipation() {
        for (channel, queue) in queues where session.isOver || channel.kind == .messenger {
            queue.update { $0.finish() }
        }
    }

    func finish() {
        notices.finish()
        backPressure.finish()
        failureSink = nil
    }

    /// Forgets the channels that have neither a reader nor a message.
    private func removeUnusedQueues() {
        for set in feedSets.compactMap(\.value) {
            set.detach { queueIndices[$0].map { queues[$0].queue.update(\.isEmpty) } != false }
        }
        queues.removeAll { $0.channel.kind == .application && $0.queue.update(\.isUnused) }
        queueIndices = Dictionary(uniqueKeysWithValues: zip(queues.map(\.channel), queues.indices))
        routes = [:]
        queueLimit = max(1024, 2 * queues.count)
    }
}
