package import MeshSession
package import MeshTransport
package import MeshWire

/// Session messaging between the transport and the application.
///
/// For each reliable message and recipient, either the message becomes readable, in order, or the
/// sender is told that delivery failed. The engine calls ``poll(endpoint:now:)`` after any input.
package final class Messaging {
    /// A command that a session protocol needs in the room's log.
    package typealias Submission = (request: RequestID, command: RoomCommand, session: SessionID)

    private let context: Context
    private let inbox: Inbox
    private let outbox: Outbox
    private var participations: [Participation] = []
    /// Whether a session protocol may have work, so that plain traffic need not poll them.
    private var hasProtocolWork: Bool = false
    /// Whether a paused stream has messages, which a stream that replaced it must not overtake.
    private var hasBacklog: Bool = false
    private var protocolDeadline: Instant?

    package init(events: any MessagingEventSink, retention: MessagingRetention) {
        context = Context(events: events, retention: retention)
        inbox = Inbox(context)
        outbox = Outbox(context)
    }

    package var statistics: MessagingStatistics { context.statistics }

    /// The serial number of the newest batch sent.
    package var serial: UInt64 { outbox.serial }

    package var deadline: Instant? {
        earliest(
            earliest(inbox.deadline, outbox.deadline),
            earliest(earliest(protocolDeadline, context.stateDeadline), context.roster.deadline)
        )
    }

    /// Whether the batches up to `serial` are settled for every recipient that is making progress.
    package func isFlushed(through serial: UInt64, in session: SessionID?) -> Bool {
        outbox.streams.allSatisfy {
            $0.header.session != session ?? $0.header.session || $0.isFlushed(through: serial)
                || $0.isStuck
        }
    }

    /// Whether a node has admitted the batches up to `serial` on some of the application's channels, or they have failed.
    package func isFlushed(
        through serial: UInt64,
        to node: NodeID,
        in session: SessionID,
        where isSelected: (Channel) -> Bool
    ) -> Bool {
        outbox.streams.allSatisfy {
            $0.isFlushed(through: serial) || $0.process.nodeID != node
                || $0.header.session != session || $0.header.flow.channel.kind != .application
                || !isSelected($0.header.flow.channel)
        }
    }

    /// Returns the recipients that have not confirmed a send, and whether any of it has left this node.
    package func progress(of request: RequestID) -> (unconfirmed: Set<ParticipantID>, hasLeft: Bool)
    {
        let deliveries: [Delivery] = outbox.deliveries(of: request)
        let report: SendReport = deliveries.first?.send.report ?? SendReport()
        return (
            Set(deliveries.map(\.recipient) + report.failures.map(\.participant)),
            deliveries.contains { $0.transmitted > 0 } || report != SendReport()
        )
    }

    /// Returns the outcomes so far of a send that is not finished.
    package func report(of request: RequestID) -> SendReport? {
        outbox.deliveries(of: request).first?.send.report
    }

    /// The channels of the application on which a slow reader keeps this node waiting.
    package var slowReaders: [(node: NodeID, channel: String)] {
        outbox.streams.filter { $0.header.flow.channel.isForApplication && $0.isHeldByReader }
            .map { ($0.process.nodeID, $0.header.flow.channel.name) }
    }

    /// Returns the next move to decide; `preferringLocal` puts the local participant's first.
    package func pendingMove(in session: SessionID, preferringLocal: Bool = false) -> Proposal? {
        let arbitration: Arbitration? = participation(session)?.arbitration
        return (preferringLocal ? arbitration?.pendingLocalMove : nil) ?? arbitration?.pendingMove
    }

    package func latest(
        _ name: String,
        of participant: ParticipantID,
        in session: SessionID
    ) -> [UInt8]? {
        participation(session)?.latest.value(name, of: participant)
    }

    /// The longest round-trip timeout to a peer, which the engine keeps current.
    package var roundTrip: Duration {
        get { context.roundTrip }
        set { context.roundTrip = newValue }
    }

    /// Whether a message is held back until more of the log is applied.
    package var isWaitingForState: Bool { context.stateDeadline != nil }

    /// Whether the local view is primary, which the engine keeps current.
    package var isPrimary: Bool {
        get { context.isPrimary }
        set { context.isPrimary = newValue }
    }

    /// Whether the state may show final writes that the primary side has not confirmed.
    package var awaitsPrimary: Bool {
        get { context.awaitsPrimary }
        set { context.awaitsPrimary = newValue }
    }

    /// Runs timers, sends what is ready, and returns the commands to submit.
    package func poll(endpoint: inout Endpoint, now: Instant) -> [Submission]? {
        context.now = now
        if let due = context.roster.deadline, due <= now {
            context.roster.expire(now: now)
            inbox.review()
        }
        if let due = context.stateDeadline, due <= now { deliverBacklog() }
        outbox.advance(endpoint: &endpoint)
        if hasProtocolWork { advanceProtocols() }
        if inbox.deadline ?? .distantFuture <= now, inbox.acknowledge() {
            context.unflushed.removeAll { $0.flush(endpoint: &endpoint, now: now) }
        }
        outbox.transmit(endpoint: &endpoint)
        return context.submissions.isEmpty ? nil : exchange(&context.submissions, with: [])
    }

    // MARK: From the application

    package func handle(_ command: MessagingCommand, endpoint: inout Endpoint, now: Instant) {
        context.now = now
        switch command {
        case .send(let request, let message):
            return send(message, for: .request(request), endpoint: &endpoint)
        case .post(let message, let unattended):
            return send(message, for: .unattended(unattended), endpoint: &endpoint)
        case .report(let report): return apply(report)
        case .cancel(let request):
            outbox.fail(.cancelled, endpoint: &endpoint) { $0.request == request }
            for participation in participations {
                participation.transfer.cancel(request)
                participation.arbitration.cancel(request)
            }
        case .setLatest(let request, let session, let name, let value):
            guard let own = participation(session) else {
                return context.events.append(.finished(request, SendReport(refusal: .notActive)))
            }
            own.latest.publish(value, name: name, request: request)
        case .requestState(let request, let session, let requester):
            guard let own = participation(session), own.port.local == requester else {
                return context.events.append(.state(request, .failure(.notJoined)))
            }
            own.transfer.request(request)
        case .provideState(let session, let position, let content):
            participation(session)?.transfer.provide(content, at: position)
        case .propose(let request, let session, let payload):
            guard let own = participation(session) else {
                return context.events.append(.moveAnswered(request, .failure(.notJoined)))
            }
            own.arbitration.propose(payload, request: request)
        case .decide(let request, let session, let move, let command, let seen):
            participation(session)?.arbitration.decide(
                move,
                with: command,
                seen: seen,
                request: request
            )
        }
        hasProtocolWork = true
    }

    /// Does the same as the command `post`, without a copy of the message.
    package func post(
        _ message: inout OutboundMessage,
        _ unattended: consuming Unattended,
        endpoint: inout Endpoint,
        now: Instant
    ) {
        context.now = now
        send(message, for: .unattended(unattended), endpoint: &endpoint)
    }

    /// Returns the allowance of the posted sends that were accepted since the last call.
    package func takeAllowance() -> Int { exchange(&context.allowance, with: 0) }

    /// Reports the unfinished posted sends as `undelivered`, because the driver stops.
    package func abandon() {
        for stream in outbox.streams {
            for delivery in stream.deliveries { delivery.send.abandon() }
        }
    }

    @inline(__always)
    private func send(
        _ message: borrowing OutboundMessage,
        for owner: Send.Owner,
        endpoint: inout Endpoint
    ) {
        let sent = outbox.send(message, for: owner) { endpoint.datagramBytes(to: $0) }
        guard let sent, case .all = message.recipients else { return }
        let (list, session): ([Participation], SessionID) = (participations, message.session)
        // A span does not retain the participations that it skips.
        let own: Span<Participation> = list.span
        for index in own.indices where own[index].port.session == session {
            own[index].transfer.noteSent(sent.sequences, on: sent.route)
            if message.channel.lane == .reliable { own[index].reunion.noteBroadcast() }
        }
    }

    private func apply(_ report: ReadReport) {
        context.statistics.drops.add(report.drops)
        if report.isReading { inbox.noteReading(report.channel, in: report.session) }
        let own: Participation? = participation(report.session)
        for release in report.releases {
            // What an earlier participant of this node read need not be in the current one's state.
            guard let header = inbox.release(release), release.isRead, !release.isArrival,
                header.target == own?.port.local
            else { continue }
            own?.transfer.noteConsumed(
                release.firstSequence...release.sequence,
                of: header.flow
            )
        }
    }

    // MARK: From the log

    /// Adopts a new room state and ends the participations that are over.
    ///
    /// The application must see the resulting events before `changes`, so that data precedes the end.
    package func update(_ room: RoomState?, changes: [RoomEvent], process: ProcessID, now: Instant)
    {
        context.now = now
        context.roster.update(room, changes: changes, process: process, now: now)
        if room == nil { (context.applied, context.lastChange) = (.zero, .zero) }
        for ended in participations
        where context.roster.local(in: ended.port.session)?.id != ended.port.local {
            // The answer to a last move can be in the same changes as the end.
            for change in changes { ended.apply(change) }
            participations.removeAll { $0 === ended }
            inbox.keep(ended.transfer.covered, for: ended.port.local)
            ended.transfer.end()
            ended.arbitration.end()
            deliverBacklog()
        }
    }

    /// Reacts to the changes of the last update; the resulting events must follow them.
    package func apply(_ changes: [RoomEvent], endpoint: inout Endpoint) {
        for session in context.roster.room?.sessions.map(\.id) ?? []
        where participation(session) == nil {
            guard let local = context.roster.local(in: session) else { continue }
            participations.append(
                Participation(
                    SessionPort(session: session, local: local.id, outbox: outbox, context: context)
                )
            )
        }
        for participation in participations {
            for change in changes { participation.apply(change) }
        }
        hasProtocolWork = true
        guard context.roster.room == nil || changes.contains(where: \.changesParticipants) else {
            return
        }
        inbox.review()
        deliverBacklog()
        outbox.review(endpoint: &endpoint)
    }

    /// Records how far the log is applied, and delivers the messages that waited for that.
    ///
    /// Call it after ``apply(_:endpoint:)``; `hasChanges` says whether the application saw any.
    package func advance(to position: Position, hasChanges: Bool, now: Instant) {
        guard hasChanges || position != context.applied else { return }
        (context.now, context.applied) = (now, position)
        if hasChanges { context.lastChange = position }
        if isWaitingForState { deliverBacklog() }
    }

    /// Takes the result of a submission, or `nil` if it failed; returns whether it was consumed.
    package func complete(_ request: RequestID, result: CommandResult?, now: Instant) -> Bool {
        context.now = now
        let isCommitted: Bool = if case .refused = result { false } else { result != nil }
        return participations.contains {
            $0.transfer.complete(request, isCommitted: isCommitted)
                || $0.arbitration.complete(request, result: result)
        }
    }

    /// Sends the delayed acknowledgments with the next poll, because the connections will close.
    package func prepareToLeave() { inbox.expedite() }

    // MARK: From the transport

    /// Records a new connection; `isResumed` means that its channels survived an outage.
    package func connected(
        _ process: ProcessID,
        isResumed: Bool,
        endpoint: inout Endpoint,
        now: Instant
    ) {
        context.now = now
        if isResumed, let peer = outbox.peer(process.nodeID) {
            peer.isSilent = false
        } else {
            disconnected(process.nodeID, reason: .peerLost, endpoint: &endpoint)
            if let peer = Peer(process, endpoint: &endpoint) { outbox.connect(peer) }
        }
        for own in participations {
            if let other = own.port.state?.participant(of: process) {
                own.latest.resend(to: other.id)
            }
        }
    }

    package func disconnected(_ node: NodeID, reason: SendFailure, endpoint: inout Endpoint) {
        guard let peer = outbox.peer(node) else { return }
        outbox.disconnect(peer, reason: reason, endpoint: &endpoint)
        // order: closing a stream emits nothing
        for stream in peer.incoming.values { inbox.close(stream) }
    }

    /// Takes a message of the transport, and leaves it without its bytes.
    package func receive(
        _ message: inout ReceivedMessage,
        from node: NodeID,
        endpoint: inout Endpoint,
        now: Instant
    ) {
        guard let peer = outbox.peer(node) else { return }
        context.now = now
        do {
            if message.name.isEmpty {
                try receiveAcknowledgments(message.bytes, from: peer, endpoint: &endpoint)
            } else if let stream = try inbox.receive(&message, from: peer) {
                let mayOvertake: Bool = hasBacklog || isWaitingForState
                if mayOvertake { deliverBacklog() } else { deliver(from: stream) }
            }
        } catch {
            context.statistics.malformed += 1
        }
    }

    /// Takes any other event of a connection.
    package func receive(_ event: ConnectionEvent, from node: NodeID, now: Instant) {
        guard let peer = outbox.peer(node) else { return }
        context.now = now
        switch event {
        case .channelClosed(let number):
            if let stream = peer.incoming.removeValue(forKey: number) { inbox.close(stream) }
        case .windowOpened(let number):
            if let stream = peer.outgoing[number] {
                outbox.schedule(stream)
            } else {
                inbox.expedite()
            }
        case .quiet: peer.isSilent = true
        case .heard: peer.isSilent = false
        default: break
        }
    }

    private func receiveAcknowledgments(
        _ bytes: [UInt8],
        from peer: Peer,
        endpoint: inout Endpoint
    ) throws(WireError) {
        var reader = ByteReader(bytes.raw)
        while reader.remaining > 0 {
            let acknowledgment = try Acknowledgment(reading: &reader)
            guard let stream = peer.outgoing[acknowledgment.stream] else { continue }
            stream.receive(acknowledgment, endpoint: &endpoint)
            outbox.schedule(stream)
        }
    }

    private func deliverBacklog() {
        (hasBacklog, context.stateDeadline) = (false, nil)
        for stream in inbox.backlogged { deliver(from: stream) }
    }

    /// Passes a stream's admitted messages on, unless state transfer has paused it.
    private func deliver(from stream: IncomingStream) {
        let own: Participation? = participations.first { $0.port.local == stream.header.target }
        let isForApplication: Bool = stream.header.flow.channel.isForApplication
        if isForApplication, stream.isReliable, own?.transfer.pausesDelivery == true {
            hasBacklog = true
            return
        }
        while let batch = stream.next() {
            if !isForApplication {
                own?.receive(batch)
                hasProtocolWork = true
            } else if own.map({ $0.transfer.covers(batch) }) ?? stream.covered.covers(batch) {
                context.statistics.covered += UInt64(batch.payloads.count)
            } else {
                context.events.append(batch: batch)
                if stream.isReliable { continue }
            }
            inbox.release(Release(batch, isRead: true))
        }
    }

    private func advanceProtocols() {
        (hasProtocolWork, protocolDeadline) = (false, nil)
        for own in participations {
            own.arbitration.advance()
            own.reunion.advance()
            repeat {
                deliverBacklog()
            } while own.transfer.advance(isDrained: { inbox.isDrained(own.port.session) })
            hasProtocolWork =
                hasProtocolWork || own.transfer.isActive || own.arbitration.isActive
                || own.reunion.deadline != nil
            protocolDeadline = earliest(
                earliest(protocolDeadline, own.reunion.deadline),
                earliest(own.transfer.deadline, own.arbitration.deadline)
            )
        }
    }

    private func participation(_ session: SessionID) -> Participation? {
        participations.first { $0.port.session == session }
    }
}

extension RoomEvent {
    fileprivate var changesParticipants: Bool {
        switch self {
        case .participantJoined, .participantReturned, .participantLeft, .sessionEnded: true
        default: false
        }
    }
}
