import MeshEngine
import MeshSession
import MeshWire

/// The facts that the components of one stay in a room share.
///
/// Once the stay is over it shows no state, so that its components cannot act on a later room.
final class RoomContext {
    let port: any EnginePort
    /// Tells this stay's messages from those of the node's other stays.
    let number: UInt64
    /// The last view that was delivered.
    private(set) var view: ViewSummary?
    /// Whether the engine has reported that the node is in the room.
    private(set) var isJoined: Bool = false
    private(set) var isOver: Bool = false
    /// The attempts to join sessions whose handles are out already; their operations wait for these.
    var joins: [SessionID: Task<Void, Never>] = [:]
    /// The name that was given or stored, until the room's state has one.
    var givenName: String = ""
    /// The leader limits these requests for each node, across all sessions.
    var journalLimiter: TokenBucket = TokenBucket(CommandType.journalPace)
    var stateLimiter: TokenBucket = TokenBucket(CommandType.statePace)

    /// The timers of those who wait for a view; cancelling one wakes its waiter.
    private var viewTimers: [Task<Void, Never>] = []

    init(port: any EnginePort, number: UInt64) {
        self.port = port
        self.number = number
    }

    var state: RoomState? { isOver ? nil : port.room }
    /// Whether the node is running and in the room.
    var isMember: Bool { isJoined && !port.isStopping }
    var usableView: ViewSummary? { view?.isUsable == true ? view : nil }

    /// What the room's founder wrote into the shared session, or else the given name.
    var name: String {
        state?.session(.shared).flatMap { String(validating: $0.activity.payload, as: UTF8.self) }
            ?? givenName
    }

    /// Throws unless the stay goes on.
    func require() throws(HuddleError) {
        guard !port.isStopping else { throw .stopped }
        guard !isOver else { throw .membershipEnded }
    }

    /// Waits for the running attempt to join a session, if there is one.
    func waitForJoin(of session: SessionID) async {
        if !joins.isEmpty { await joins[session]?.value }
    }

    /// Waits until a restarted node is in its first view.
    func waitForView(until deadline: Instant) async throws(HuddleError) {
        while port.isRecovering || usableView == nil {
            try require()
            guard !Task.isCancelled else { throw .cancelled }
            let remaining: Duration = min(deadline - port.now, .seconds(86_400))
            guard remaining > .zero else {
                throw HuddleError(.timedOut, "this node has no view yet")
            }
            let timer: Task<Void, Never> = port.spawn { await $0.sleep(for: remaining) }
            viewTimers.append(timer)
            await timer.valuePassingCancellation()
            viewTimers.removeAll { $0 == timer }
        }
    }

    /// Copies the name out of the room's state, which is gone by the time the node learns of its removal.
    func rememberName() { if !name.isEmpty { givenName = name } }

    func didReach(_ phase: RoomPhase) {
        assert(!isOver || port.isStopping)
        isJoined = phase == .joined
    }

    func install(_ view: ViewSummary) {
        self.view = view
        wakeWaiters()
    }

    func end() {
        isOver = true
        view = nil
        wakeWaiters()
    }

    private func wakeWaiters() { for timer in exchange(&viewTimers, with: []) { timer.cancel() } }
}
