import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire

/// Proposes this node's moves in one session, and runs the application's closure for the moves that it decides.
///
/// The closure runs for one move at a time, and only when the log's readers have taken every entry.
final class MoveService {
    typealias Decider = @Sendable (Move) async -> MoveDecision

    private let session: SessionContext
    private let port: any EnginePort
    private let log: LogService
    private var decider: Decider?
    private var isDeciding: Bool = false
    /// The tasks that wait for the answer to a proposal.
    private var proposingTasks: [RequestID: TaskID] = [:]

    init(_ session: SessionContext, log: LogService) {
        self.session = session
        self.log = log
        port = session.port
    }

    /// Who decides now.
    var arbiter: Participant? { session.state.flatMap { session.participant($0.arbiter, in: $0) } }

    func setDecider(_ decider: Decider?) {
        self.decider = session.isOver ? nil : decider
        decideNext()
    }

    func dropDecider() { decider = nil }

    func propose(_ move: [UInt8], within timeout: Duration) async throws(ArbiterError) -> LogEntry {
        guard !session.room.isOver else { throw .failed(port.isStopping ? .stopped : .notJoined) }
        let request: RequestID = port.takeRequest()
        proposingTasks[request] = TaskID.current
        defer { proposingTasks[request] = nil }
        let event: Event? = await port.perform(as: request, within: timeout) {
            .messaging(.propose($0, session.id, move))
        }
        guard case .messaging(.moveAnswered(_, let result))? = event else {
            port.handle(.messaging(.cancel(request)))
            throw port.isStopping ? .failed(.stopped) : Task.isCancelled ? .cancelled : .timedOut
        }
        switch result {
        case .success(let record): return LogEntry(record)
        case .failure(.refused(let note)):
            throw .refused(SafeText.clean(note, toBytes: Arbiter.reasonLimit))
        case .failure(.noArbiter): throw .noArbiter
        case .failure(.timedOut): throw .timedOut
        case .failure(.notJoined): throw .failed(.notJoined)
        case .failure(.ended): throw .failed(.participationEnded)
        case .failure(.tooManyPending(let limit)):
            throw .failed(HuddleError(.tooFast, "too many pending moves: the limit is \(limit)"))
        }
    }

    /// Runs the closure for the pending move, now or when the log's readers have caught up.
    func decideNext() {
        guard !isDeciding, let decider else { return }
        // A reader that waits for its own proposal cannot catch up before that is decided.
        let all: [Mailbox<LogChange>] = log.readers
        let readers: [Mailbox<LogChange>] = all.filter { reader in
            !proposingTasks.values.contains { reader.isBusy(in: $0) }
        }
        let isLocalFirst: Bool = readers.count < all.count
        guard let proposal = port.pendingMove(in: session.id, preferringLocal: isLocalFirst) else {
            return
        }
        let retry: @Sendable (()) -> Void = port.callback { [weak self] in self?.decideNext() }
        guard readers.allSatisfy({ $0.isDrained { retry(()) } }) else { return }
        isDeciding = true
        let seen: LogMark = log.head
        let sender: Participant = session.profiles.participant(proposal.sender)
        port.spawn { port in
            let move: Move = Move(from: sender, payload: proposal.payload)
            let decision: MoveDecision = await Self.run(decider, on: move)
            guard !self.session.room.isOver else { return }
            self.isDeciding = false
            let request: RequestID = port.takeRequest()
            let answer: RoomCommand = decision.command(for: proposal.move, number: request)
            port.handle(
                .messaging(.decide(request, self.session.id, proposal.move, answer, seen: seen))
            )
        }
    }

    func endParticipation() {
        decider = nil
        isDeciding = false
        proposingTasks = [:]
    }

    /// Keeps the application's closure off the node's thread.
    @concurrent
    private static func run(_ decider: Decider, on move: Move) async -> MoveDecision {
        await decider(move)
    }
}
