import MeshWire
package import MeshSession

/// A move that awaits the local arbiter's decision.
package struct Proposal: Sendable {
    package let move: MoveID
    package let sender: Participant
    package let payload: [UInt8]
    /// How often the application has decided it.
    fileprivate var decisionCount: Int = 0
}

/// Sends proposals to the current arbiter, and commits this participant's decisions.
///
/// The log accepts one answer per move, so a proposal can safely be resent. It is resent to each new
/// arbiter, and periodically to the same one, because a merge can discard the arbiter's decision.
final class Arbitration {
    private struct Decision {
        let request: RequestID
        let move: MoveID
        let command: RoomCommand
        let basis: DecisionBasis
        var needsSubmission: Bool = true
    }

    private struct Attempt {
        let request: RequestID
        let arbiter: ParticipantID
        let start: Instant
        var send: Send?

        func needsRepeat(now: Instant) -> Bool {
            guard let send, send.isFinished else { return false }
            return !send.report.failures.isEmpty || now >= start + resendInterval
        }
    }

    private static let pendingLimit: Int = 64
    /// After so many outdated decisions, plain appends no longer count; a steady stream would block every move.
    private static let strictDecisions: Int = 3
    private static let retryInterval: Duration = .milliseconds(250)
    private static let resendInterval: Duration = .seconds(5)

    private(set) var deadline: Instant?
    private let port: SessionPort
    /// The local proposals; only the first is in progress.
    private var outgoing: [(request: RequestID, payload: [UInt8])] = []
    private var attempt: Attempt?
    /// The log when the first local proposal was last known to have no answer.
    private var unansweredAt: LogMark?
    /// At most one proposal per participant, in order of arrival.
    private var incoming: [Proposal] = []
    private var decision: Decision?
    private var announced: MoveID?

    init(_ port: SessionPort) { self.port = port }

    var isActive: Bool {
        deadline != nil || !outgoing.isEmpty || !incoming.isEmpty || decision != nil
    }

    var pendingMove: Proposal? {
        decision == nil && !incoming.isEmpty && port.state?.arbiter == port.local
            ? incoming.first : nil
    }

    /// The local participant's own move, if it could be decided now.
    var pendingLocalMove: Proposal? {
        pendingMove == nil ? nil : incoming.first { $0.sender.id == port.local }
    }

    func propose(_ payload: [UInt8], request: RequestID) {
        guard outgoing.count < Self.pendingLimit else {
            return port.emit(
                .moveAnswered(request, .failure(.tooManyPending(limit: Self.pendingLimit)))
            )
        }
        outgoing.append((request, payload))
    }

    func cancel(_ request: RequestID) { outgoing.removeAll { $0.request == request } }

    func receive(_ bytes: [UInt8], from sender: Participant) throws(WireError) {
        var reader = ByteReader(bytes.raw)
        let move = MoveID(participant: sender.id, number: try reader.read())
        guard reader.remaining <= Limits.valueBytes else { throw .invalid(at: reader.offset) }
        enqueue(
            Proposal(move: move, sender: sender, payload: try reader.readBytes(reader.remaining))
        )
    }

    func decide(_ move: MoveID, with command: RoomCommand, seen: LogMark, request: RequestID) {
        deadline = port.now
        announced = nil
        guard let index = incoming.firstIndex(where: { $0.move == move }) else { return }
        incoming[index].decisionCount += 1
        let basis = DecisionBasis(
            seen,
            allowsAppends: incoming[index].decisionCount > Self.strictDecisions
        )
        decision = Decision(request: request, move: move, command: command, basis: basis)
    }

    /// Takes the log's response to a decision, which is submitted again until it is refused or applied.
    ///
    /// A success may come from a branch whose decision a merge has discarded.
    func complete(_ request: RequestID, result: CommandResult?) -> Bool {
        guard let move = decision?.move, decision?.request == request else { return false }
        decision?.needsSubmission = true
        if case .refused(let refusal) = result {
            switch refusal {
            // The move is decided again: on the newer log, or if the role comes back.
            case .stale, .notLead: break
            default: incoming.removeAll { $0.move == move }
            }
            (decision, announced) = (nil, nil)
        }
        return true
    }

    func answer(_ move: MoveID, _ result: Result<LogRecord, ProtocolFailure>) {
        guard move.participant == port.local, outgoing.first?.request == move.number,
            !port.context.awaitsPrimary
        else { return }
        port.emit(.moveAnswered(outgoing.removeFirst().request, result))
    }

    /// Takes a refusal; one without a note may only be inferred from a log that lacks the answer.
    func refuse(_ move: MoveID, note: String) {
        let log: OrderedLog? = port.state?.log
        let isComplete: Bool =
            log?.firstIndex == 0 || unansweredAt.flatMap { log?.entries(after: $0) } != nil
        answer(move, .failure(isComplete || !note.isEmpty ? .refused(note) : .timedOut))
    }

    func advance() {
        guard isActive, let state = port.state else { return }
        let mayRetry: Bool = deadline.map { $0 <= port.now } ?? true
        if mayRetry, attempt?.needsRepeat(now: port.now) == true { attempt = nil }
        sendProposal(in: state)
        func isOpen(_ move: MoveID) -> Bool {
            state.participant(move.participant) != nil && !state.isDecided(move)
        }
        incoming.removeAll { !isOpen($0.move) }
        if let move = decision?.move, !isOpen(move) || state.arbiter != port.local {
            decision = nil
        }
        if mayRetry, let pending = decision, pending.needsSubmission {
            if pending.basis.holds(in: state.log) {
                decision?.needsSubmission = false
                port.submit(pending.command.based(on: pending.basis), as: pending.request)
            } else {
                decision = nil
            }
        }
        if pendingMove?.move != announced {
            announced = pendingMove?.move
            if announced != nil { port.emit(.moveReady(port.session)) }
        }
        if mayRetry {
            deadline = outgoing.isEmpty && decision == nil ? nil : port.now + Self.retryInterval
        }
    }

    func end() {
        for (request, _) in outgoing { port.emit(.moveAnswered(request, .failure(.ended))) }
    }

    private func sendProposal(in state: RoomSession) {
        while let (request, payload) = outgoing.first {
            let move = MoveID(participant: port.local, number: request)
            if state.isDecided(move) {
                // The decision may have been in flight at the split, and is then made again.
                guard !port.context.awaitsPrimary else {
                    attempt = nil
                    return
                }
                // A snapshot of the room skipped the event that carried the answer.
                let record: LogRecord? = state.log.entries.last { $0.draft.answers == move }
                if let record { answer(move, .success(record)) } else { refuse(move, note: "") }
                continue
            }
            unansweredAt = state.log.head
            if state.leadMode == .none || state.log.machine != nil {
                port.emit(.moveAnswered(outgoing.removeFirst().request, .failure(.noArbiter)))
                continue
            }
            guard let arbiter = state.arbiter,
                attempt?.request != request || attempt?.arbiter != arbiter
            else { return }
            attempt = Attempt(request: request, arbiter: arbiter, start: port.now)
            if arbiter == port.local, let own = state.participant(arbiter) {
                // The application may want to decide it before the move that is first in line.
                announced = nil
                return enqueue(Proposal(move: move, sender: own, payload: payload))
            }
            var writer = ByteWriter(capacity: payload.count + 8)
            writer.write(request)
            writer.write(payload)
            attempt?.send = port.outbox.send(
                writer.bytes,
                kind: .move,
                to: arbiter,
                in: port.session
            )
        }
    }

    private func enqueue(_ proposal: Proposal) {
        incoming.removeAll {
            $0.sender.id == proposal.sender.id && $0.move.number < proposal.move.number
        }
        if !incoming.contains(where: { $0.sender.id == proposal.sender.id }) {
            incoming.append(proposal)
        }
    }
}
