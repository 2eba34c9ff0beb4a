import MeshSession
import MeshTransport
import MeshWire

/// Splits sends into batches, queues them on one stream per recipient, and runs the streams' timers.
final class Outbox {
    /// The serial number of the newest batch.
    private(set) var serial: UInt64 = 0
    private(set) var streams: [OutgoingStream] = []
    /// The connected peers, ordered by the time they connected.
    private(set) var peers: [Peer] = []

    private let context: Context
    private var streamsByHeader: [StreamHeader: OutgoingStream] = [:]
    private var lastSequences: [Flow: UInt64] = [:]
    private var lastUsed: OutgoingStream?
    private var scheduled: [OutgoingStream] = []
    private var checkDue: Instant?
    private var expiryDue: Instant?

    private static let checkInterval: Duration = .milliseconds(250)
    /// The bytes of a datagram that are not available to a batch.
    private static let overhead: Int = Limits.sealOverheadBytes + Envelope.maximumBytes + 88

    init(_ context: Context) { self.context = context }

    // A connected peer and its streams refer to each other.
    deinit {
        for peer in peers { (peer.incoming, peer.outgoing) = ([:], [:]) }
    }

    var deadline: Instant? { scheduled.isEmpty ? earliest(checkDue, expiryDue) : context.now }

    /// Queues messages for the participants that are in the session now.
    @discardableResult
    func send(
        _ message: OutboundMessage,
        request: RequestID?,
        datagramBytes: (NodeID) -> Int? = { _ in nil }
    ) -> Send? {
        assert(!message.payloads.isEmpty && message.channel.name.utf8.count <= Channel.nameLimit)
        guard let source = context.roster.local(in: message.session)?.id else {
            return refuse(request, .notActive)
        }
        if let large = message.payloads.first(where: { $0.count > OutboundMessage.byteLimit }) {
            return refuse(request, .tooLarge(size: large.count, limit: OutboundMessage.byteLimit))
        }
        var recipients: [Participant] = context.roster.participants(of: message.session).filter {
            $0.id != source
        }
        var absent: [ParticipantID] = []
        if case .only(let chosen) = message.recipients {
            recipients.removeAll { !chosen.contains($0.id) }
            absent = chosen.filter { !context.roster.contains($0, in: message.session) }
        }
        var packetBytes: Int = Limits.datagramFloorBytes
        if message.payloads.count > 1, message.channel.lane == .reliable {
            packetBytes =
                recipients.map { datagramBytes($0.process.nodeID) ?? packetBytes }.min()
                ?? packetBytes
        }
        let flow: Flow = message.flow(from: source)
        let send = Send(
            message,
            request: request,
            parts: parts(of: message, in: flow, limit: packetBytes - Self.overhead),
            recipients: recipients.count + absent.count,
            context: context
        )
        for id in absent { Delivery(send, to: id).finish(.notActive) }
        for recipient in recipients {
            let header = StreamHeader(session: message.session, target: recipient.id, flow: flow)
            let stream: OutgoingStream = stream(header, to: recipient.process)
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
        return send(message, request: nil)
    }

    @discardableResult
    func refuse(_ request: RequestID?, _ reason: SendFailure) -> Send? {
        if let request { context.events.append(.finished(request, SendReport(refusal: reason))) }
        return nil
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

    func connect(_ peer: Peer) {
        peers.append(peer)
        for stream in streams where stream.process == peer.process {
            stream.peer = peer
            schedule(stream)
        }
    }

    func disconnect(_ peer: Peer, reason: SendFailure, endpoint: inout Endpoint) {
        peers.removeAll { $0 === peer }
        for stream in streams where stream.peer === peer {
            stream.peer = nil
            stream.reset(reason, endpoint: &endpoint)
        }
    }

    /// Runs the timeouts, and removes the idle streams whose sender or recipient has left.
    func review(endpoint: inout Endpoint) {
        lastUsed = nil
        streams.removeAll { stream in
            let header: StreamHeader = stream.header
            if !stream.isIdle { stream.checkProgress(endpoint: &endpoint) }
            let isNeeded: Bool =
                !stream.isIdle
                || context.roster.contains(header.target, in: header.session)
                    && context.roster.contains(header.flow.source, in: header.session)
            guard !isNeeded else { return false }
            stream.reset(.left, endpoint: &endpoint)
            streamsByHeader[header] = nil
            return true
        }
        checkDue = streams.allSatisfy(\.isIdle) ? nil : context.now + Self.checkInterval
    }

    func advance(endpoint: inout Endpoint) {
        let now: Instant = context.now
        if let due = checkDue, due <= now { review(endpoint: &endpoint) }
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

    private func parts(of message: OutboundMessage, in flow: Flow, limit: Int) -> [Send.Part] {
        let bodies: [MessageBody] = MessageBody.gather(message.payloads, upTo: limit)
        if lastSequences.count > FlowControl.channelsPerSession { lastSequences = [:] }
        // No sequence exceeds the serial number, so a forgotten flow resumes without reusing one.
        let previous: UInt64 = lastSequences[flow] ?? serial
        lastSequences[flow] = previous + UInt64(bodies.count)
        return zip((previous + 1)..., bodies).map { number, body in
            serial += 1
            let envelope = Envelope(
                flags: body.count > 1 ? message.flags.union(.multiple) : message.flags,
                sequence: number,
                topic: message.topic
            )
            return Send.Part(
                serial: serial,
                sequence: number,
                envelope: envelope.encoded,
                body: body
            )
        }
    }

    private func stream(_ header: StreamHeader, to process: ProcessID) -> OutgoingStream {
        if lastUsed?.header != header { lastUsed = streamsByHeader[header] }
        if let lastUsed { return lastUsed }
        let stream = OutgoingStream(
            header,
            process: process,
            peer: peers.first { $0.process == process },
            context: context
        )
        streams.append(stream)
        streamsByHeader[header] = stream
        return stream
    }
}
