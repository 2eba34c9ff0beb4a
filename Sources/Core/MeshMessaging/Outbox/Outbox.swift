import MeshSession
import MeshTransport
import MeshWire

/// Splits sends into batches, queues them on one stream per recipient, and runs the streams' timers.
final class Outbox {
    /// The numbering of one flow, and its stream to each recipient.
    private final class Route {
        let flow: Flow
        var sequence: UInt64
        var targets: [ParticipantID: OutgoingStream] = [:]

        init(_ flow: Flow, after sequence: UInt64) { (self.flow, self.sequence) = (flow, sequence) }
    }

    /// The serial number of the newest batch.
    private(set) var serial: UInt64 = 0
    private(set) var streams: [OutgoingStream] = []

    private let context: Context
    /// The connected peers, sorted by identity.
    private var peers: [Peer] = []
    private var routes: [Flow: Route] = [:]
    private var lastRoute: Route?
    private var scheduled: [OutgoingStream] = []
    private var checkDue: Instant?
    private var expiryDue: Instant?

    /// Above this many transport channels to one peer, idle ones are closed.
    static let channelHighWater: Int = Limits.channels * 7 / 8
    private static let channelLowWater: Int = Limits.channels * 3 / 4
    private static let reclaimInterval: Duration = .milliseconds(20)
    private static let checkInterval: Duration = .milliseconds(250)
    /// The bytes of a datagram that are not available to a batch.
    private static let overhead: Int = Limits.sealOverheadBytes + Envelope.maximumBytes + 88

    init(_ context: Context) { self.context = context }

    // A connected peer and its streams refer to each other.
    deinit {
        for peer in peers { (peer.incoming, peer.outgoing) = ([:], [:]) }
    }

    var deadline: Instant? {
        scheduled.isEmpty
            ? earliest(earliest(checkDue, expiryDue), context.reclaimDeadline) : context.now
    }

    /// The unfinished deliveries of a request; one may appear more than once.
    func deliveries(of request: RequestID) -> [Delivery] {
        streams.filter { !$0.isIdle }.flatMap(\.deliveries)
            .filter { $0.send.request == request && !$0.isFinished }
    }

    /// Queues messages for the participants that are in the session now.
    @discardableResult
    func send(
        _ message: OutboundMessage,
        for owner: Send.Owner,
        datagramBytes: (NodeID) -> Int? = { _ in nil }
    ) -> Send? {
        assert(!message.payloads.isEmpty && message.channel.name.utf8.count <= Channel.nameLimit)
        guard let source = context.roster.local(in: message.session)?.id else {
            owner.refuse(.notActive, in: context)
            return nil
        }
        if let large = message.payloads.first(where: { $0.count > OutboundMessage.byteLimit }) {
            owner.refuse(
                .tooLarge(size: large.count, limit: OutboundMessage.byteLimit),
                in: context
            )
            return nil
        }
        var recipients: [Participant] = context.roster.participants(of: message.session)
        var absent: [ParticipantID] = []
        if case .only(let chosen) = message.recipients {
            recipients = recipients.filter { chosen.contains($0.id) || $0.id == source }
            absent = chosen.filter { id in !recipients.contains { $0.id == id } }
        }
        var packetBytes: Int = Limits.datagramFloorBytes
        if message.payloads.count > 1, message.channel.lane == .reliable {
            packetBytes =
                recipients.filter { $0.id != source }
                .map { datagramBytes($0.process.nodeID) ?? packetBytes }.min() ?? packetBytes
        }
        let route: Route = route(of: message.flow(from: source))
        let send = Send(
            message,
            for: owner,
            parts: parts(of: message, on: route, limit: packetBytes - Self.overhead),
            recipients: recipients.count - 1 + absent.count,
            context: context
        )
        for id in absent { Delivery(send, to: id).finish(.notActive) }
        for recipient in recipients where recipient.id != source {
            let stream: OutgoingStream =
                route.targets[recipient.id] ?? open(route, to: recipient, in: message.session)
            stream.enqueue(Delivery(send, to: recipient.id), isAway: !recipient.isPresent)
            schedule(stream)
        }
        expiryDue = earliest(expiryDue, send.expiry)
        if checkDue == nil { checkDue = context.now + Self.checkInterval }
        return send
    }

    /// Sends a message of a session protocol.
    @discardableResult
    func send(
        _ payload: [UInt8],
        kind: Channel.Kind,
        to recipient: ParticipantID,
        in session: SessionID,
        priority: Priority = .high
    ) -> Send? {
        var message = OutboundMessage(
            session: session,
            channel: Channel(kind: kind),
            payloads: [payload]
        )
        message.recipients = .only([recipient])
        message.priority = priority
        // A snapshot may take any time to transfer; small messages must not accumulate.
        if priority == .high { message.expires = Limits.grace }
        return send(message, for: .none)
    }

    func fail(_ reason: SendFailure, endpoint: inout Endpoint, where isSelected: (Send) -> Bool) {
        for stream in streams where !stream.isIdle {
            stream.fail(reason, endpoint: &endpoint, where: isSelected)
            schedule(stream)
        }
    }

    func schedule(_ stream: OutgoingStream) {
        if !stream.isScheduled { scheduled.append(stream) }
        stream.isScheduled = true
    }

    func peer(_ node: NodeID) -> Peer? {
        let index: Int = position(of: node)
        return index < peers.count && peers[index].process.nodeID == node ? peers[index] : nil
    }

    func connect(_ peer: Peer) {
        peers.insert(peer, at: position(of: peer.process.nodeID))
        for stream in streams where stream.process == peer.process {
            stream.peer = peer
            schedule(stream)
        }
    }

    func disconnect(_ peer: Peer, reason: SendFailure, endpoint: inout Endpoint) {
        peers.removeAll { $0 === peer }
        context.unflushed.removeAll { $0 === peer }
        for stream in streams where stream.peer === peer {
            stream.peer = nil
            stream.reset(reason, endpoint: &endpoint)
        }
    }

    /// Runs the timeouts, and removes the idle streams whose sender or recipient has left.
    func review(endpoint: inout Endpoint) {
        streams.removeAll { stream in
            let header: StreamHeader = stream.header
            if !stream.isIdle { stream.checkProgress(endpoint: &endpoint) }
            let isNeeded: Bool =
                !stream.isIdle
                || context.roster.contains(header.target, in: header.session)
                    && context.roster.contains(header.flow.source, in: header.session)
            guard !isNeeded else { return false }
            stream.reset(.left, endpoint: &endpoint)
            routes[header.flow]?.targets[header.target] = nil
            return true
        }
        if routes.count > FlowControl.channelsPerSession {
            // order: filtering does not depend on it
            (routes, lastRoute) = (routes.filter { !$0.value.targets.isEmpty }, nil)
        }
        checkDue = streams.allSatisfy(\.isIdle) ? nil : context.now + Self.checkInterval
    }

    func advance(endpoint: inout Endpoint) {
        let now: Instant = context.now
        if let due = checkDue, due <= now { review(endpoint: &endpoint) }
        if let due = context.reclaimDeadline, due <= now { reclaimChannels(endpoint: &endpoint) }
        guard let due = expiryDue, due <= now else { return }
        var next: Instant?
        fail(.expired, endpoint: &endpoint) { send in
            guard let expiry = send.expiry else { return false }
            if expiry > now { next = earliest(next, expiry) }
            return expiry <= now
        }
        // Each pass visits every queued send, so passes are spaced out.
        expiryDue = next.map { max($0, now + .milliseconds(5)) }
    }

    func transmit(endpoint: inout Endpoint) {
        guard !scheduled.isEmpty else { return }
        for stream in scheduled {
            stream.isScheduled = false
            stream.transmit(endpoint: &endpoint)
        }
        scheduled.removeAll(keepingCapacity: true)
    }

    /// Closes the least recently used idle channels of busy connections, and retries the waiting streams.
    private func reclaimChannels(endpoint: inout Endpoint) {
        let starved: [OutgoingStream] = streams.filter(\.isStarved)
        for peer in peers {
            let wanted: Int = starved.count { $0.peer === peer }
            guard peer.outgoing.count + wanted > Self.channelHighWater else { continue }
            var idle: [OutgoingStream] = []
            for stream in streams where stream.peer === peer {
                if stream.isReclaimable(endpoint: endpoint) { idle.append(stream) }
            }
            idle.sort { $0.lastProgress < $1.lastProgress }
            for stream in idle.prefix(peer.outgoing.count + wanted - Self.channelLowWater) {
                stream.reset(.left, endpoint: &endpoint)
                routes[stream.header.flow]?.targets[stream.header.target] = nil
                streams.removeAll { $0 === stream }
            }
        }
        for stream in starved { schedule(stream) }
        context.reclaimDeadline = starved.isEmpty ? nil : context.now + Self.reclaimInterval
    }

    private func parts(of message: OutboundMessage, on route: Route, limit: Int) -> [Send.Part] {
        func part(_ body: MessageBody) -> Send.Part {
            serial += 1
            route.sequence += 1
            let envelope = Envelope(
                flags: body.count > 1 ? message.flags.union(.multiple) : message.flags,
                sequence: route.sequence,
                topic: message.topic
            )
            return Send.Part(
                serial: serial,
                sequence: route.sequence,
                envelope: envelope.encoded,
                body: body
            )
        }
        return message.payloads.count == 1
            ? [part(MessageBody(bytes: message.payloads[0]))]
            : MessageBody.gather(message.payloads, upTo: limit).map(part)
    }

    private func route(of flow: Flow) -> Route {
        if let lastRoute, lastRoute.flow == flow { return lastRoute }
        // No sequence exceeds the serial number, so a forgotten flow resumes without reusing one.
        let route: Route = routes[flow] ?? Route(flow, after: serial)
        (routes[flow], lastRoute) = (route, route)
        return route
    }

    private func open(
        _ route: Route,
        to recipient: Participant,
        in session: SessionID
    ) -> OutgoingStream {
        let peer: Peer? = peer(recipient.process.nodeID)
        let stream = OutgoingStream(
            StreamHeader(session: session, target: recipient.id, flow: route.flow),
            process: recipient.process,
            peer: peer?.process == recipient.process ? peer : nil,
            context: context
        )
        streams.append(stream)
        route.targets[recipient.id] = stream
        return stream
    }

    private func position(of node: NodeID) -> Int {
        peers.partitionPoint { !($0.process.nodeID < node) }
    }
}
