import MeshSession
import MeshTransport
import MeshWire

/// Splits sends into batches, queues them on one stream per recipient, and runs the streams' timers.
final class Outbox {
    /// The numbering of one flow, and its stream to each recipient.
    final class Route {
        let flow: Flow
        fileprivate var sequence: UInt64
        fileprivate var targets: [ParticipantID: OutgoingStream] = [:] {
            didSet { broadcast = nil }
        }
        /// The streams to all other participants, for one version of the roster.
        fileprivate var broadcast: (session: SessionID, version: Int, targets: [Target])?

        init(_ flow: Flow, after sequence: UInt64) { (self.flow, self.sequence) = (flow, sequence) }
    }

    fileprivate typealias Target = (stream: OutgoingStream, isAway: Bool)

    /// The serial number of the newest batch.
    private(set) var serial: UInt64 = 0
    private(set) var streams: [OutgoingStream] = []

    private let context: Context
    /// The connected peers, sorted by identity.
    private var peers: [Peer] = []
    private var routes: [Flow: Route] = [:]
    private var lastRoute: Route?
    private var lastPeer: Peer?
    /// The latest sends, oldest first, to be used again.
    private var recentSends: Ring<Send> = Ring()
    private var scheduled: Ring<OutgoingStream> = Ring()
    private var checkDue: Instant?
    private var expiryDue: Instant?

    /// Above this many transport channels to one peer, idle ones are closed.
    static let channelHighWater: Int = Limits.channels * 7 / 8
    private static let channelLowWater: Int = Limits.channels * 3 / 4
    private static let reclaimInterval: Duration = .milliseconds(20)
    private static let recentSendLimit: Int = 512
    private static let checkInterval: Duration = .milliseconds(250)
    /// The bytes of a datagram that are not available to a batch.
    private static let overhead: Int = Limits.sealOverheadBytes + Envelope.maximumBytes + 88
    private static let longRowBytes: Int = 8 << 10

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

    /// Queues messages for the participants that are in the session now, and returns their sequence numbers.
    @inline(__always)
    @discardableResult
    func send(
        _ message: borrowing OutboundMessage,
        for owner: Send.Owner,
        datagramBytes: (NodeID) -> Int? = { _ in nil }
    ) -> (send: Send, route: Route, sequences: ClosedRange<UInt64>)? {
        assert(!message.payloads.isEmpty && message.channel.name.utf8.count <= Channel.nameLimit)
        let size: Int = message.payloads.largest
        guard let source = context.roster.localID(in: message.session),
            size <= OutboundMessage.byteLimit
        else {
            let isActive: Bool = context.roster.local(in: message.session) != nil
            owner.refuse(
                isActive ? .tooLarge(size: size, limit: OutboundMessage.byteLimit) : .notActive,
                in: context
            )
            return nil
        }
        let route: Route = route(of: message, from: source)
        let (receivers, absent): ([Target], [ParticipantID]?) = targets(
            of: message.recipients,
            on: route,
            in: message.session
        )
        let (send, first): (Send, UInt64) = (takeSend(), route.sequence + 1)
        if message.payloads.count == 1 {
            append(MessageBody(bytes: message.payloads[0]), of: message, to: send, on: route)
        } else {
            let limit: Int = rowBytes(for: message, to: receivers, datagramBytes: datagramBytes)
            for body in MessageBody.gather(message.payloads.array, upTo: limit) {
                append(body, of: message, to: send, on: route)
            }
        }
        send.begin(message, for: owner, recipients: receivers.count + (absent?.count ?? 0))
        if let absent { for id in absent { Delivery(send, to: id).finish(.notActive) } }
        for (stream, isAway) in receivers {
            stream.enqueue(Delivery(send, to: stream.header.target), isAway: isAway)
            schedule(stream)
        }
        expiryDue = earliest(expiryDue, send.expiry)
        if checkDue == nil { checkDue = context.now + Self.checkInterval }
        return (send, route, first...route.sequence)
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
        return send(message, for: .none)?.send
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
        if lastPeer?.process.nodeID == node { return lastPeer }
        let index: Int = position(of: node)
        lastPeer = index < peers.count && peers[index].process.nodeID == node ? peers[index] : nil
        return lastPeer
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
        lastPeer = nil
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
        while let stream = scheduled.popFirst() {
            stream.isScheduled = false
            stream.transmit(endpoint: &endpoint)
        }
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

    /// Returns the largest row: one datagram, unless a reliable send is so long that few wait for any one row.
    private func rowBytes(
        for message: borrowing OutboundMessage,
        to receivers: [Target],
        datagramBytes: (NodeID) -> Int?
    ) -> Int {
        let floor: Int = Limits.datagramFloorBytes
        guard message.channel.lane == .reliable else { return floor - Self.overhead }
        let sizes: [Int] = receivers.map { datagramBytes($0.stream.process.nodeID) ?? floor }
        let isLong: Bool = message.payloads.byteCount >= 2 * Self.longRowBytes
        return max((sizes.min() ?? floor) - Self.overhead, isLong ? Self.longRowBytes : 0)
    }

    private func takeSend() -> Send {
        let send: Send
        if !recentSends.isEmpty, isKnownUniquelyReferenced(&recentSends[0]) {
            send = recentSends.removeFirst()
            send.reset()
        } else {
            send = Send(context)
            if recentSends.count >= Self.recentSendLimit { recentSends.dropFirst() }
        }
        recentSends.append(send)
        return send
    }

    @inline(__always)
    private func append(
        _ body: consuming MessageBody,
        of message: borrowing OutboundMessage,
        to send: Send,
        on route: Route
    ) {
        serial += 1
        route.sequence += 1
        let flags: Envelope.Flags = body.count > 1 ? message.flags.union(.multiple) : message.flags
        let envelope = Envelope(flags: flags, sequence: route.sequence, topic: message.topic)
        send.append(
            Send.Part(
                serial: serial,
                sequence: route.sequence,
                body: body,
                envelope: envelope.encoded
            )
        )
    }

    /// Returns the recipients' streams, and the chosen recipients that are not in the session.
    @inline(__always)
    private func targets(
        of recipients: Recipients,
        on route: Route,
        in session: SessionID
    ) -> ([Target], [ParticipantID]?) {
        if case .all = recipients, let known = route.broadcast, known.session == session,
            known.version == context.roster.version
        {
            return (known.targets, nil)
        }
        return findTargets(of: recipients, on: route, in: session)
    }

    private func findTargets(
        of recipients: Recipients,
        on route: Route,
        in session: SessionID
    ) -> ([Target], [ParticipantID]?) {
        let all: [Participant] = context.roster.participants(of: session)
        let chosen: [ParticipantID]? =
            if case .only(let chosen) = recipients { chosen } else { nil }
        var targets: [Target] = []
        for other in all where other.id != route.flow.source && chosen?.contains(other.id) != false
        {
            targets.append(
                (route.targets[other.id] ?? open(route, to: other, in: session), !other.isPresent)
            )
        }
        if chosen == nil { route.broadcast = (session, context.roster.version, targets) }
        return (targets, chosen?.filter { id in !all.contains { $0.id == id } })
    }

    @inline(__always)
    private func route(of message: borrowing OutboundMessage, from source: ParticipantID) -> Route {
        if let lastRoute, lastRoute.flow.source == source,
            lastRoute.flow.priority == message.priority,
            lastRoute.flow.channel == message.channel
        {
            return lastRoute
        }
        let flow: Flow = message.flow(from: source)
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
