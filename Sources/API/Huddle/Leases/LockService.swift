import MeshEngine
import MeshMessaging
import MeshNet
import MeshSession
import MeshWire

/// Requests and releases the locks of one stay, and passes their grants and losses to their holders.
final class LockService {
    private let room: RoomContext
    private let port: any EnginePort
    private let primary: PrimarySide
    /// The requests that hold a lock or wait for one.
    private var statuses: [RequestID: LockStatus] = [:]

    init(_ room: RoomContext, primary: PrimarySide) {
        self.room = room
        self.primary = primary
        port = room.port
    }

    /// Asks for a lock, and returns the parts of the grant's ``Fence`` that are known before its token.
    func request(
        _ name: String,
        in session: SessionID,
        timeout: Duration?,
        status: LockStatus
    ) throws(HuddleError) -> (room: UInt64, holder: UInt64) {
        try room.require()
        guard !Task.isCancelled else { throw .cancelled }
        // A node may be out of the shared session for a while, during which a request only has to wait.
        guard session == .shared || port.isParticipant(in: session) else { throw .notJoined }
        assert(statuses[status.request] == nil)
        statuses[status.request] = status
        let bounded: Duration? = timeout.map { min(max($0, .zero), .seconds(1_000_000_000)) }
        port.handle(.lease(.lock(status.request, name: name, session: session, timeout: bounded)))
        return (port.fenceRoom ?? 0, port.process.tag)
    }

    /// Starts a renewal, and returns when the lease ends if that is confirmed.
    func renew() -> Instant {
        defer { if !port.isStopping { port.handle(.lease(.renew)) } }
        return port.turnInstant + LeaseTimes.lease
    }

    /// Passes a lock on, and waits up to two seconds for the room to know.
    func release(_ request: RequestID) async {
        _ = await port.perform(as: request, within: .seconds(2), cancellation: .ignored) {
            .lease(.unlock($0))
        }
    }

    func handle(_ event: LockEvent, of request: RequestID) {
        statuses[request]?.take(event)
        guard case .ended = event else { return }
        statuses[request] = nil
        port.answer(request, with: nil)
    }

    func loseAll() {
        for (_, status) in exchange(&statuses, with: [:]).sorted(by: { $0.key < $1.key }) {
            status.take(.ended(.lost))
        }
    }

    /// Returns the error for a request that has ended without a grant.
    func error(for ending: LockEvent.Ending) -> HuddleError {
        switch ending {
        case .released, .lost:
            port.isStopping ? .stopped : room.isMember ? .notJoined : .membershipEnded
        case .full: HuddleError(.full(.locks, limit: SessionLimits.lockRequests))
        case .tooSlow: .unresponsive("the links to the other members are too slow to hold a lock")
        case .taken: .lockTaken
        case .timedOut where room.view?.isPrimary == true:
            HuddleError(.timedOut, "the lock was not granted in time")
        case .timedOut:
            .unresponsive("the lock was not granted in time, because \(primary.shortage)")
        }
    }
}

extension Node {
    /// Passes a command to the engine from any thread, as a `deinit` must.
    nonisolated func post(_ command: LeaseCommand) {
        loop.execute { [weak self] in
            self?.assumeIsolated { if !$0.isStopped { $0.driver.handle(.lease(command)) } }
        }
    }
}
