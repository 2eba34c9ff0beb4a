import MeshEngine
import MeshMessaging
import MeshSession
import MeshTransport
import MeshWire

/// The application on a simulated engine, which reacts to events and records them for the checkers.
final class SimulatedClient {
    let records: ClientRecords
    let calls: ClientCalls = ClientCalls()
    var contents: MemoryContentStore = MemoryContentStore()
    private(set) var participants: [SimulatedParticipant] = []

    private let life: Life
    private let node: NodeID
    private var draw: SeededGenerator
    private var now: Instant = .zero
    private var deadline: Instant?
    private var wasHurried: Bool = false

    init(_ life: Life, node: NodeID, records: ClientRecords, seed: UInt64) {
        self.life = life
        self.node = node
        self.records = records
        draw = SeededGenerator(seed: seed)
            .stream("client", UInt64(life.node) << 32 | UInt64(life.incarnation))
    }

    /// Handles the engine's events, removes those that answer its calls, and returns the next deadline.
    func poll(_ events: inout [Event], of engine: borrowing Engine, now: Instant) -> Instant? {
        self.now = now
        guard
            !events.isEmpty || deadline ?? .distantFuture <= now || records.isHurried != wasHurried
        else { return deadline }
        (deadline, wasHurried) = (nil, records.isHurried)
        do throws(Violation) {
            for event in events { try handle(event, of: engine) }
            for participant in participants {
                deadline = earliest(deadline, try participant.poll(now: now))
            }
        } catch {
            records.violation = records.violation ?? error
        }
        events.removeAll {
            if case .completed(ClientCalls.firstRequest..., _) = $0 { true } else { false }
        }
        return deadline
    }

    private func handle(_ event: Event, of engine: borrowing Engine) throws(Violation) {
        switch event {
        case .messaging(.moveReady(let session)):
            guard let proposal = engine.messaging.pendingMove(in: session) else { return }
            decide(proposal, in: session, seen: engine.room?.session(session)?.log.head ?? .start)
        case .messaging(let event): try handle(event, from: engine.messaging)
        case .attachment(.finished(let request, let failure)):
            guard case .load(let content) = try calls.finish(request),
                failure == nil ? !contents.holds(content) : failure == .badManifest
            else { return }
            throw Violation("an attachment arrives as it was added", "\(life) loaded \(content)")
        case .attachment(let event):
            if let done = contents.perform(event) { calls.commands.append(.attachment(done)) }
        // A decision has no pending call.
        case .completed(let request, _) where calls.pending[request] != nil:
            if case .state(let participant) = try calls.finish(request) {
                try participant.restore(nil)
            }
        case .room(.participantJoined(let session, let who)) where who.process == engine.process,
            .room(.participantReturned(let session, let who)) where who.process == engine.process:
            join(session, as: who)
        case .room(.participantLeft(_, let who, _)): records.ledger.noteDeparture(who.id)
        case .room(.sessionEnded(let session, _)):
            for participant in records.participants where participant.session == session {
                records.ledger.noteDeparture(participant.identity.id)
            }
        case .roomPhase(.left):
            for participant in participants {
                records.ledger.noteDeparture(participant.identity.id)
            }
        case .room(.stateRequested(_, let request)):
            participants.first { $0.identity.id == request.requester }?.request = request
        case .peer(let other, .disconnected): records.ledger.noteLostLink([node, other])
        default: break
        }
    }

    private func handle(_ event: MessagingEvent, from messaging: Messaging) throws(Violation) {
        switch event {
        case .received(let batch):
            try participants.first { $0.identity.id == batch.header.target }?.receive(batch)
        case .failed(let request, let failure):
            guard case .send(let numbers, _) = calls.pending[request] else { return }
            for number in numbers.dropFirst(failure.confirmed) {
                records.ledger.fail(number, for: failure.participant, failure.reason)
            }
        case .finished(let request, let report):
            guard case .send(let numbers, let withReceipts) = try calls.finish(request) else {
                return
            }
            for number in numbers {
                if let refusal = report.refusal { records.ledger.fail(number, for: nil, refusal) }
                try records.ledger.finish(number, withReceipts: withReceipts)
            }
        case .latest(let session, let sender, _, let value):
            current(in: session)?.latest[sender.id] = value
        case .drainWanted(let session):
            for reader in current(in: session)?.readers ?? [] { reader.queue.reportUntilDrained() }
        case .snapshotWanted(let session, let position):
            let delay: Duration = .milliseconds(draw.pick([0, 0, 300, 300, 1500]))
            current(in: session)?.makeSnapshot(for: position, at: now + delay)
        case .covered(let session, let cut):
            for reader in current(in: session)?.readers ?? [] {
                reader.queue.remove(coveredBy: cut)
            }
        case .state(let request, let result):
            guard case .state(let participant) = try calls.finish(request) else { return }
            try participant.restore(try? result.get())
        case .moveAnswered(let request, let result):
            guard case .move(let payload) = try calls.finish(request),
                case .success(let record) = result, record.payload != payload
            else { return }
            throw Violation("a move is answered by its own log entry", "\(life) got \(record)")
        case .accepted, .undelivered, .continued, .blocked, .notice, .missedMessages, .moveReady:
            break
        }
    }

    func replace(_ reader: SimulatedReader) {
        reader.replace(using: &draw, now: now)
        deadline = now
    }

    private func current(in session: SessionID) -> SimulatedParticipant? {
        participants.last { $0.session == session }
    }

    private func join(_ session: SessionID, as identity: Participant) {
        // A merge can bring back an earlier participant, which is then the current one again.
        if let index = participants.firstIndex(where: { $0.identity.id == identity.id }) {
            return participants.append(participants.remove(at: index))
        }
        let participant = SimulatedParticipant(
            identity,
            in: session,
            life: life,
            records: records,
            calls: calls
        )
        participants.append(participant)
        records.participants.append(participant)
        for reader in participant.readers { replace(reader) }
        if draw.happens(0.5) { participant.requestState() }
    }

    private func decide(_ proposal: Proposal, in session: SessionID, seen: LogMark) {
        let move: MoveID = proposal.move
        let command: RoomCommand =
            draw.happens(0.2)
            ? .refuseMove(move, note: "illegal")
            : .append(
                LogDraft(number: records.takeNumber(), answers: move, payload: proposal.payload)
            )
        calls.start(nil) { .messaging(.decide($0, session, move, command, seen: seen)) }
    }
}
