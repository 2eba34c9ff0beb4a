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

/// A state machine's access to its node.
struct MachinePort: Sendable {
    private static let retryInterval: Duration = .milliseconds(100)

    let session: SessionKey
    let node: Node

    /// Returns the present view and then always the newest, until the session ends.
    func views() async -> MailboxSequence<LogView> {
        await node.withHub(of: session) { hub, node in
            hub.observers.lastLogView = nil
            return hub.observers.logViews.subscribe(
                startingWith: node.logView(of: hub.key).map { [$0] } ?? []
            )
        }
    }

    func view() async throws(HuddleError) -> LogView {
        guard let view = await node.logView(of: session) else { throw await ending }
        return view
    }

    /// Why the session has no more views.
    var ending: HuddleError {
        get async { await node.isStopped ? .stopped : .participationEnded }
    }

    /// Submits a command, and returns the view from just after its answer.
    func submit(
        _ command: RoomCommand,
        terms: WriteTerms = WriteTerms()
    ) async throws(HuddleError) -> LogView {
        guard let view = try await node.logView(of: session, after: command, terms: terms) else {
            throw await ending
        }
        return view
    }

    /// Returns a view that no merge can undo, or `nil` if this side cannot confirm that it is the primary.
    func confirmedView() async -> LogView? {
        guard let before = try? await view(), before.isPrimary, (try? await node.catchUp()) != nil,
            let after = try? await view(), after.isPrimary, after.epoch == before.epoch
        else { return nil }
        return after
    }

    func pause() async { await node.sleep(for: Self.retryInterval) }

    /// Returns a view whose log has a state machine, after starting one with `initial` if necessary.
    func open(with initial: MachineSnapshot) async throws(HuddleError) -> LogView {
        if session.id == .shared { await node.waitForSharedSession() }
        while true {
            let view: LogView = try await view()
            guard view.absence == nil else { throw .notJoined }
            guard view.log.machine == nil else { return view }
            guard view.log.isUnused else { throw .otherMachine(nil) }
            do {
                _ = try await node.submit(
                    .saveSnapshot(initial, replacing: .zero),
                    session: session
                )
            } catch {
                switch error.refusal {
                case .stale?, .wrongKind?: break
                default: throw error
                }
            }
        }
    }
}

extension Node {
    func publishLogViews() {
        for hub in registry.hubs where !hub.observers.logViews.subscribers.isEmpty {
            guard let view = logView(of: hub.key),
                exchange(&hub.observers.lastLogView, with: view)?.isSame(as: view) != true
            else { continue }
            hub.observers.logViews.send(view)
        }
    }

    fileprivate func logView(of session: SessionKey) -> LogView? {
        guard !isStopped, let state = state(of: session) else { return nil }
        let lacksDisk: Bool =
            state.lifetime == .stored && stay.view?.members.contains(where: \.isDurable) != true
        let view: ViewSummary? = stay.view?.isUsable == true && !lacksDisk ? stay.view : nil
        let isJoined: Bool = state.participant(of: driver.engine.process) != nil
        return LogView(
            serial: takeRequest(),
            log: state.log,
            epoch: view?.epoch,
            isPrimary: view?.isPrimary == true,
            lacksDisk: lacksDisk,
            writesAreFinal: writesAreFinal,
            absence: isJoined ? nil : registry[session].invalidation ?? .left
        )
    }

    fileprivate func logView(
        of session: SessionKey,
        after command: RoomCommand,
        terms: WriteTerms
    ) async throws(HuddleError) -> LogView? {
        // Consensus retries by itself, and callers have their own timeouts.
        _ = try await submit(command, session: session, terms: terms, within: .seconds(86_400))
        return logView(of: session)
    }
}
