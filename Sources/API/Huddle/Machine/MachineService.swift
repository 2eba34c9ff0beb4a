import MeshConsensus
import MeshEngine
import MeshSession
import MeshWire

/// A session's log and the node's situation at one moment.
struct LogView: Sendable {
    /// Orders the views of one node.
    let serial: UInt64
    let log: OrderedLog
    /// The room's view, if it takes commands.
    let epoch: Epoch?
    let isPrimary: Bool
    /// Whether the session is stored, but this side would lose new commands in a crash.
    let lacksDisk: Bool
    /// Whether commands require the primary side unless their callers say otherwise.
    let writesAreFinal: Bool
    /// Why the node is not a participant.
    let absence: GroupSessionError?

    /// Whether a replica has nothing to do, as after a write of a value.
    func isSame(as other: LogView) -> Bool {
        log.head == other.log.head && log.machine == other.log.machine && epoch == other.epoch
            && isPrimary == other.isPrimary && lacksDisk == other.lacksDisk
            && absence == other.absence && writesAreFinal == other.writesAreFinal
    }
}

/// Shows one session's log to the replicas of its state machine, and writes for them.
final class MachineService {
    private let session: SessionContext
    private let port: any EnginePort
    private let views: Broadcast<LogView> = Broadcast(capacity: 1)
    /// What the readers were sent last.
    private var published: LogView?

    init(_ session: SessionContext) {
        self.session = session
        port = session.port
    }

    /// Why the session has no more views.
    var ending: HuddleError { port.isStopping ? .stopped : .participationEnded }

    /// Returns the present view and then always the newest, until the session ends.
    func subscribe() -> MailboxSequence<LogView> {
        published = nil
        return views.subscribe(startingWith: (try? view()).map { [$0] } ?? [])
    }

    func view() throws(HuddleError) -> LogView {
        guard !port.isStopping, let state = session.state else { throw ending }
        // After a restart without a disk, the session looks new here, although other members may have stored it.
        let isStored: Bool =
            state.lifetime == .stored || port.lacksStoredState && state.isStorable
        let lacksDisk: Bool =
            isStored && session.room.view?.members.contains(where: \.isDurable) != true
        let view: ViewSummary? = lacksDisk ? nil : session.room.usableView
        let isJoined: Bool = state.participant(of: port.process) != nil
        // A replica waits for a join that is under way as it does after a long partition.
        let isJoining: Bool = session.room.joins[session.id] != nil
        return LogView(
            serial: port.takeRequest(),
            log: state.log,
            epoch: view?.epoch,
            isPrimary: view?.isPrimary == true,
            lacksDisk: lacksDisk,
            writesAreFinal: port.writesAreFinal,
            absence: isJoined
                ? nil : isJoining ? .reconnectTimedOut(after: .zero) : session.invalidation ?? .left
        )
    }

    /// Submits a command, and returns the view from just after its answer.
    func submit(_ command: RoomCommand, terms: WriteTerms) async throws(HuddleError) -> LogView {
        // Consensus retries by itself, and callers have their own timeouts.
        let timeout: Duration = .seconds(86_400)
        try await session.commands.submit(command, to: session.id, terms: terms, within: timeout)
        return try view()
    }

    /// Returns a view that no merge can undo, or `nil` if this side cannot confirm that it is the primary one.
    func confirmedView() async -> LogView? {
        guard let before = try? view(), before.isPrimary,
            (try? await session.commands.catchUp()) != nil,
            let after = try? view(), after.isPrimary, after.epoch == before.epoch
        else { return nil }
        return after
    }

    /// Returns a view whose log has a state machine, after starting one with `initial` if necessary.
    func open(with initial: MachineSnapshot) async throws(HuddleError) -> LogView {
        // A stored state can be read before the join.
        if session.room.joins[session.id] != nil, let view = try? view(), view.log.machine != nil {
            return view
        }
        await session.room.waitForJoin(of: session.id)
        while true {
            let view: LogView = try view()
            guard view.absence == nil else { throw .notJoined }
            guard view.log.machine == nil else { return view }
            guard view.log.isUnused else { throw .otherMachine(nil) }
            do {
                try await session.submit(.saveSnapshot(initial, replacing: .zero))
            } catch {
                // Another replica was first.
                guard error.refusal == .stale || error.refusal == .wrongKind else { throw error }
            }
        }
    }

    func publish() {
        guard !views.subscribers.isEmpty, let view = try? view(),
            exchange(&published, with: view)?.isSame(as: view) != true
        else { return }
        views.send(view)
    }

    func finish() {
        views.finish()
        published = nil
    }
}
