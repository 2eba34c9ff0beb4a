import MeshSession
import MeshTransport
import MeshWire

/// Admits or refuses incoming streams, and grants credit as their messages are consumed.
///
/// A message waits in its stream while the room's state lags its sender's, or a snapshot is being made.
/// An acknowledged message is never discarded here.
final class Inbox {
    private let context: Context
    /// Ordered by ID, so that a stream is drained before the one that replaced it.
    private var streams: [IncomingStream] = []
    private var nextID: UInt64 = 0
    private var channels: [SessionID: [Channel: IncomingStream.ChannelState]] = [:]
    private var unacknowledged: [IncomingStream] = []
    /// When the delayed acknowledgments are due.
    private(set) var deadline: Instant?

    private static let acknowledgmentDelay: Duration = .milliseconds(20)
    /// Shorter, because a sender may begin to wait for a receipt after all.
    private static let receiptDelay: Duration = .milliseconds(5)

    init(_ context: Context) { self.context = context }

    /// The streams that have messages waiting.
    var backlogged: [IncomingStream] { streams.filter { !$0.queue.isEmpty } }

    /// Whether readers have consumed everything that was passed to them.
    func isDrained(_ session: SessionID) -> Bool {
        streams.allSatisfy { $0.header.session != session || $0.buffered == $0.queuedCost }
    }

    /// Leaves a departing recipient's cut with its streams, whose queues may still hold such messages.
    func keep(_ cut: StateCut, for recipient: ParticipantID) {
        for stream in streams where stream.header.target == recipient { stream.covered = cut }
    }

    /// Queues a message and returns its stream, or `nil` if the message is refused.
    func receive(
        _ message: inout ReceivedMessage,
        from peer: Peer
    ) throws(WireError) -> IncomingStream? {
        guard message.bytes.last != StateMarker.code else {
            try receiveMarker(message, from: peer)
            return nil
        }
        let entry = try IncomingStream.Entry(exchange(&message.bytes, with: []), key: message.key)
        let stream: IncomingStream =
            if let known = peer.stream(on: message.channel) { known } else {
                try open(message, from: peer)
            }
        guard message.lane == .reliable || !stream.isReliable else { throw .invalid(at: 0) }
        // Admitted fast and protocol messages are consumed at once, so they need no space.
        let isStored: Bool =
            stream.origin == nil || stream.isReliable && stream.header.flow.channel.isForApplication
        if isStored,
            (stream.channel?.buffered ?? stream.buffered) + entry.cost > FlowControl.channelLimit
                || context.statistics.bufferedBytes + entry.cost > FlowControl.nodeLimit
        {
            close(stream, refusing: .inboxFull)
        }
        guard stream.peer != nil else {
            context.statistics.refused += UInt64(entry.payloads.count)
            return nil
        }
        while !stream.isReliable, stream.origin == nil, stream.buffered > FlowControl.initialWindow
        {
            stream.dropFirst()
        }
        schedule(stream, isUrgent: entry.envelope.flags.contains(.awaited))
        stream.append(consume entry)
        return stream
    }

    /// Returns credit to the sender, and sends the receipt if it asked for one.
    @discardableResult
    func release(_ release: Release) -> StreamHeader? {
        guard let index = index(of: release.stream) else { return nil }
        let stream: IncomingStream = streams[index]
        stream.release(release.cost)
        if release.sendsReceipt {
            stream.send(
                release.isRead ? .read : .unread,
                release.sequence,
                credit: release.readCount
            )
            let delay: Duration = release.mayDelayReceipt ? Self.receiptDelay : .zero
            deadline = earliest(deadline, context.now + delay)
        }
        schedule(stream, isUrgent: stream.owesCredit)
        if stream.isFinished { streams.remove(at: index) }
        return stream.header
    }

    /// Opens a channel's full window, and tells its senders that readers are making progress.
    func noteReading(_ channel: Channel, in session: SessionID) {
        guard context.roster.room?.participants(of: session) != nil,
            let state = state(of: channel, in: session)
        else { return }
        state.hasReader = true
        for stream in streams where stream.channel === state && stream.buffered > 0 {
            schedule(stream, isUrgent: true)
        }
    }

    func close(_ stream: IncomingStream, refusing reason: Acknowledgment.Kind? = nil) {
        stream.close(refusing: reason)
        if reason != nil { expedite() }
        if stream.isFinished, let index = index(of: stream.id) { streams.remove(at: index) }
    }

    /// Checks all open streams against the roster.
    func review() {
        for stream in streams where stream.peer != nil { review(stream) }
        // order: filtering does not depend on it
        channels = channels.filter { context.roster.room?.participants(of: $0.key) != nil }
    }

    /// Makes the delayed acknowledgments due.
    func expedite() { deadline = context.now }

    /// Queues the acknowledgments that are due, and returns whether there may be any.
    func acknowledge() -> Bool {
        guard let due = deadline, due <= context.now else { return false }
        for stream in unacknowledged { stream.acknowledge() }
        unacknowledged.removeAll(keepingCapacity: true)
        deadline = nil
        return true
    }

    private func receiveMarker(_ message: ReceivedMessage, from peer: Peer) throws(WireError) {
        let marker: StateMarker = try StateMarker(decoding: message.bytes)
        let stream: IncomingStream =
            if let known = peer.incoming[message.channel] { known } else {
                try open(message, from: peer)
            }
        guard stream.isReliable, stream.header.flow.channel.isForApplication else {
            throw .invalid(at: 0)
        }
        stream.receive(marker)
    }

    private func open(
        _ message: ReceivedMessage,
        from peer: Peer
    ) throws(WireError) -> IncomingStream {
        nextID += 1
        let stream = IncomingStream(
            id: nextID,
            header: try StreamHeader(decoding: message.name),
            number: message.channel,
            peer: peer,
            context: context
        )
        peer.incoming[message.channel] = stream
        streams.append(stream)
        // The sender has given up on a replaced channel, whose remaining messages would follow newer ones.
        if stream.isReliable,
            let old = peer.replaceChannel(of: stream.header, with: message.channel),
            let replaced = peer.incoming[old]
        {
            close(replaced)
        }
        if stream.peer != nil { review(stream) }
        return stream
    }

    private func review(_ stream: IncomingStream) {
        let header: StreamHeader = stream.header
        let isRecipient: Bool = context.roster.local(in: header.session)?.id == header.target
        if isRecipient, let sender = context.roster.sender(header.flow.source, in: header.session) {
            guard sender.process == stream.process else {
                return close(stream, refusing: .senderUnknown)
            }
            guard stream.origin == nil else { return }
            guard let channel = state(of: header.flow.channel, in: header.session) else {
                return close(stream, refusing: .tooManyChannels)
            }
            stream.admit(from: sender, to: channel)
            return schedule(stream, isUrgent: true)
        }
        let missing: ParticipantID = isRecipient ? header.flow.source : header.target
        // The local log may be any time behind, so it is the sender that gives up on a missing join.
        guard stream.origin != nil || context.roster.hasLeft(missing, header.session) else {
            return
        }
        close(stream, refusing: isRecipient ? .senderUnknown : .recipientLeft)
    }

    private func state(of channel: Channel, in session: SessionID) -> IncomingStream.ChannelState? {
        if let known = channels[session]?[channel] { return known }
        let state = IncomingStream.ChannelState()
        guard channel.isForApplication else { return state }
        if isFull(session) { removeUnusedChannels(of: session) }
        guard !isFull(session) else { return nil }
        channels[session, default: [:]][channel] = state
        return state
    }

    private func isFull(_ session: SessionID) -> Bool {
        channels[session]?.count ?? 0 >= FlowControl.channelsPerSession
    }

    /// Forgets the channels that have neither an open stream nor unread messages.
    private func removeUnusedChannels(of session: SessionID) {
        var used: Set<Channel> = []
        for stream in streams where stream.header.session == session && stream.channel != nil {
            used.insert(stream.header.flow.channel)
        }
        // order: filtering does not depend on it
        channels[session] = channels[session]?.filter { used.contains($0.key) }
    }

    private func schedule(_ stream: IncomingStream, isUrgent: Bool) {
        guard stream.isReliable, stream.origin != nil else { return }
        if !stream.needsAcknowledgment { unacknowledged.append(stream) }
        stream.needsAcknowledgment = true
        deadline =
            isUrgent ? context.now : deadline ?? context.now + Self.acknowledgmentDelay
    }

    private func index(of id: UInt64) -> Int? {
        let index: Int = streams.partitionPoint { $0.id >= id }
        return index < streams.count && streams[index].id == id ? index : nil
    }
}
