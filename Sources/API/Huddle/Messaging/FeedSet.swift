import MeshEngine
import MeshMessaging
import MeshTransport
import MeshWire
import Synchronization

/// The channels that a client reads: one, or all with a prefix, on one lane or on both.
package struct ChannelSelector: Sendable {
    package let name: String
    package let isPrefix: Bool
    /// `nil` selects both lanes.
    package let mode: DeliveryMode?

    package init(_ name: String, isPrefix: Bool = false, mode: DeliveryMode? = nil) {
        self.name = name
        self.isPrefix = isPrefix
        self.mode = mode
    }

    package func matches(_ channel: some Collection<UInt8>, mode other: DeliveryMode) -> Bool {
        guard mode ?? other == other else { return false }
        guard isPrefix else { return channel.elementsEqual(name.utf8) }
        return channel.starts(with: name.utf8)
            && !Publication.isInternal(channel)
    }

    func interest(in session: SessionID) -> Interest {
        Interest(session: session, name: name.utf8, isPrefix: isPrefix)
    }

    func matches(_ channel: Channel) -> Bool {
        channel.kind == .application
            && matches(channel.name.utf8, mode: channel.lane == .reliable ? .reliable : .unreliable)
    }
}

/// A ``MessageFeed`` for each selected channel, which is made when that channel is first used.
package final class FeedSet: Sendable {
    /// Stands for an inbox; a standing session that starts again has the same identifier, but a new inbox.
    final class Origin: Sendable {}

    private struct State {
        /// In the order of their making, so that a simulation repeats.
        var feeds: [(channel: Channel, feed: MessageFeed)] = []
        var channels: Set<Channel> = []
        var isOpen: Bool = true
    }

    /// Each feed, once; the sequence ends when no more can be made.
    package let feeds: AsyncStream<MessageFeed>
    let selector: ChannelSelector
    let interest: DeclaredInterest
    fileprivate let origin: Origin

    private let continuation: AsyncStream<MessageFeed>.Continuation
    private let state: Mutex<State> = Mutex(State())

    init(_ selector: ChannelSelector, interest: DeclaredInterest, of origin: Origin) {
        self.origin = origin
        self.selector = selector
        self.interest = interest
        (feeds, continuation) = AsyncStream.makeStream()
    }

    deinit { continuation.finish() }

    var isOpen: Bool { state.withLock { $0.isOpen } }

    /// Begins to read a queue, unless that is not selected or is read already.
    func attach(_ queue: SharedReadQueue, of channel: Channel) {
        guard selector.matches(channel) else { return }
        state.withLock { state in
            guard state.isOpen, state.channels.insert(channel).inserted else { return }
            let feed: MessageFeed = MessageFeed(
                queue,
                mode: channel.lane == .reliable ? .reliable : .unreliable
            )
            state.feeds.append((channel, feed))
            continuation.yield(feed)
        }
    }

    /// Ends the feeds of a prefix whose channels have no message, so that one-off names do not pile up.
    func detach(where isIdle: (Channel) -> Bool) {
        guard selector.isPrefix else { return }
        state.withLock { state in
            for (channel, feed) in state.feeds where isIdle(channel) {
                state.channels.remove(channel)
                feed.close()
                feed.finish()
            }
            state.feeds.removeAll { [channels = state.channels] in !channels.contains($0.channel) }
        }
    }

    /// Makes each feed end when it has no more messages, as at the end of a participation.
    package func finish() { for feed in end() { feed.finish() } }

    /// Takes no more messages; each feed ends when those that are queued have been taken.
    package func seal() {
        interest.withdraw()
        for feed in end() { feed.seal() }
    }

    /// Gives up the messages that are not confirmed.
    package func close() {
        interest.withdraw()
        for feed in end() {
            feed.close()
            feed.finish()
        }
    }

    private func end() -> [MessageFeed] {
        continuation.finish()
        return state.withLock { state in
            state.isOpen = false
            return state.feeds.map(\.feed)
        }
    }
}

extension Session {
    /// Begins to read channels for a client; `isAnnounced` unless a publisher in reach may not know of that yet.
    package func feeds(for selector: ChannelSelector) async -> (feeds: FeedSet, isAnnounced: Bool) {
        await handle.perform { await $0.inbox.open(selector) }
    }

    /// Returns whether the session has ended since the feeds were opened, and another has taken its place.
    package func hasReplaced(_ feeds: FeedSet) async -> Bool {
        await handle.perform { !$0.context.isOver && $0.inbox.origin !== feeds.origin }
    }

    /// Seals the feeds once they have what the publishers in reach have queued for them until now.
    package func drain(_ feeds: FeedSet) async {
        await handle.perform { await $0.inbox.drain(feeds) }
    }
}
