import MeshSession
import MeshWire

/// A session protocol's access to its session.
struct SessionPort {
    let session: SessionID
    let local: ParticipantID
    let outbox: Outbox
    let context: Context

    var now: Instant { context.now }
    var state: RoomSession? { context.roster.room?.session(session) }

    func contains(_ id: ParticipantID) -> Bool { context.roster.contains(id, in: session) }
    func maySend(_ id: ParticipantID) -> Bool { context.roster.sender(id, in: session) != nil }
    func emit(_ event: MessagingEvent) { context.events.append(event) }

    func submit(_ command: RoomCommand, as request: RequestID) {
        context.submissions.append((request, command, session))
    }

    /// The streams that carry this participant's application messages.
    var streams: [OutgoingStream] {
        outbox.streams.filter {
            $0.header.flow.source == local && $0.header.flow.channel.isForApplication
        }
    }

    @discardableResult
    func send(
        _ body: StateMessage.Body,
        about request: StateRequest,
        priority: Priority = .high
    ) -> Send? {
        outbox.send(
            StateMessage(request.position, body).encoded,
            kind: .state,
            to: request.requester,
            in: session,
            priority: priority
        )
    }
}

/// The session protocols of one local participant, from its join to its leave.
final class Participation {
    let port: SessionPort
    let transfer: StateTransfer
    let arbitration: Arbitration
    let latest: LatestValues
    let reunion: Reunion
    private var notices: TokenBucketTable<NodeID> = TokenBucketTable(
        RateLimit(perSecond: 5),
        capacity: Limits.members
    )

    init(_ port: SessionPort) {
        self.port = port
        transfer = StateTransfer(port)
        arbitration = Arbitration(port)
        latest = LatestValues(port)
        reunion = Reunion(port)
    }

    func apply(_ change: RoomEvent) {
        switch change {
        case .participantJoined(port.session, let other), .participantBack(port.session, let other),
            .participantReturned(port.session, let other):
            latest.resend(to: other.id)
            let isReturning: Bool = if case .participantReturned = change { true } else { false }
            reunion.noteArrival(of: other.id, isReturning: isReturning)
            requestRefusedValues(afterReturnOf: other.id)
        case .participantLeft(port.session, let other, let reason) where !port.contains(other.id):
            if reason != .left { reunion.noteDeparture(of: other.id) }
            latest.remove(other)
            transfer.prune()
        case .sessionEnded(port.session, _):
            // A merge can replace a standing session, and names none of those who are not in the new one.
            for id in latest.removeDeparted() { reunion.noteDeparture(of: id) }
        case .stateRequested(port.session, let request): transfer.apply(request)
        case .logAppended(port.session, let record):
            if let move = record.draft.answers { arbitration.answer(move, .success(record)) }
        case .moveRefused(port.session, let move, let note):
            arbitration.refuse(move, note: note)
        default: break
        }
    }

    /// Latest values can overtake the entry that brings a participant back, and are then refused.
    private func requestRefusedValues(afterReturnOf id: ParticipantID) {
        guard port.context.roster.hasLeft(id, port.session) else { return }
        for other in port.context.roster.participants(of: port.session)
        where other.id != port.local && (id == port.local || id == other.id) {
            reunion.requestValues(from: other.id)
        }
    }

    /// Passes a batch to the protocol that owns its channel.
    func receive(_ batch: MessageBatch) {
        for payload in batch.payloads {
            do {
                if try !receive(payload, of: batch) {
                    port.context.statistics.refused += 1
                }
            } catch {
                port.context.statistics.malformed += 1
            }
        }
    }

    private func receive(_ payload: [UInt8], of batch: MessageBatch) throws(WireError) -> Bool {
        let (channel, sender): (Channel, Participant) = (batch.header.flow.channel, batch.sender)
        switch channel.kind {
        case .latest:
            let value = LatestValues.Version(bytes: payload, sequence: batch.envelope.sequence)
            return latest.receive(value, name: channel.name, from: sender)
        case .reunion:
            try reunion.receive(payload)
            latest.resend(to: sender.id)
        case .state: return transfer.receive(try StateMessage(decoding: payload), from: sender.id)
        case .move: try arbitration.receive(payload, from: sender)
        case .notice:
            guard notices.take(for: sender.process.nodeID, now: port.now) else { return false }
            port.emit(.notice(port.session, sender, payload))
        case .application, .messenger: assertionFailure("the application reads this channel")
        }
        return true
    }
}
