import MeshEngine
import MeshMessaging
import MeshNet
import MeshSession
package import MeshWire
import Synchronization

extension Session {
    /// A lock that this program has been granted; it is released with its last reference at the latest.
    ///
    /// The lock is lost if the node is out of touch with the room's primary side for about four seconds.
    /// <doc:Locks> has the guarantees.
    public final class Lock: Sendable {
        /// The time that a holder has to stop after the loss of its lock.
        package static var margin: Duration { LeaseTimes.margin }

        /// A number that is larger than those of all earlier holders.
        public var token: UInt64 { fence.token }
        package let fence: Fence

        private let node: Node
        private let status: LockStatus
        private let isReleasedInTime: Atomic<Bool> = Atomic(false)

        fileprivate init(fence: Fence, status: LockStatus, node: Node) {
            self.fence = fence
            self.status = status
            self.node = node
        }

        deinit { giveUp() }

        /// Whether the lock is still held; it does not wait for the node's thread.
        public var isHeld: Bool { remaining > .zero }

        fileprivate var wasLost: Bool { !isHeld && !isReleasedInTime.load(ordering: .acquiring) }

        /// How long the lock is certain to be held from now.
        package var remaining: Duration {
            status.end.map { max($0 - node.loop.now, .zero) } ?? .zero
        }

        /// Waits until the primary side has renewed the lease, and returns `false` if it is lost or cancelled first.
        ///
        /// After `true`, later holders see what this node had written before the call, also under `available`.
        public func confirm() async -> Bool {
            let events: MailboxSequence<LockEvent> = status.events()
            let goal: Instant = await node.renewLease()
            for await case .held(_, let until) in events where until >= goal { return isHeld }
            return false
        }

        /// Runs `body`, whose writes to this room are final, and fail with `lockLost` once the grant has ended.
        ///
        /// That includes the writes of the tasks that it starts, unless they are detached.
        nonisolated(nonsending) public func fenced<Value>(
            _ body: nonisolated(nonsending) () async throws -> Value
        ) async rethrows -> Value {
            try await Fence.$held.withValue(Fence.held + [fence]) { try await body() }
        }

        /// Returns when the lock is lost or released, or the task is cancelled.
        public func waitUntilLost() async { for await _ in status.events() {} }

        /// Passes the lock on, and waits up to two seconds for the room to know, even if the task is cancelled.
        public func release() async {
            if isHeld { isReleasedInTime.store(true, ordering: .releasing) }
            guard status.close() else { return giveUp() }
            _ = await node.perform(as: status.request, within: .seconds(2), cancellation: .ignored)
            {
                .lease(.unlock($0))
            }
        }

        /// Passes the lock on without waiting.
        package func giveUp() {
            status.close()
            node.post(.unlock(status.request))
        }
    }

    /// Waits for a lock of this session, in the order of the requests of all members.
    ///
    /// Only the primary side of a partition grants it. A free lock is granted even with a timeout of zero.
    ///
    /// - Parameters:
    ///   - name: 1 to 256 bytes, independent of the keys of values.
    ///   - timeout: How long to wait, or `nil` for ever.
    /// - Returns: The lock, once it is granted.
    /// - Throws: `timedOut` if it is not granted in time, and `notJoined` outside the session.
    public func lock(_ name: String, timeout: Duration? = nil) async throws(HuddleError) -> Lock {
        guard (1...Limits.keyBytes).contains(name.utf8.count) else {
            throw HuddleError(.tooLarge, "a lock's name must be 1 to \(Limits.keyBytes) bytes long")
        }
        let status: LockStatus = LockStatus(node.takeRequest())
        let events: MailboxSequence<LockEvent> = status.events()
        let (room, holder): (UInt64, UInt64) = try await node.requestLock(
            name,
            in: key,
            timeout: timeout,
            status: status
        )
        var iterator: MailboxSequence<LockEvent>.Iterator = events.makeAsyncIterator()
        switch await iterator.next() {
        case .held(let token, _)?:
            let fence: Fence = Fence(room: room, holder: holder, token: token)
            return Lock(fence: fence, status: status, node: node)
        case .ended(let ending)?: throw await node.error(for: ending)
        case nil:
            node.post(.unlock(status.request))
            throw await node.abandoned
        }
    }

    /// Runs `body` while it holds a lock, and cancels it if the lock is lost.
    ///
    /// The writes of `body` are fenced, as in ``Lock/fenced(_:)``.
    ///
    /// - Throws: What ``lock(_:timeout:)`` or `body` throws, or `lockLost` if `body` returns after the lock was lost.
    public func withLock<Value: Sendable>(
        _ name: String,
        timeout: Duration? = nil,
        _ body: @escaping @Sendable (Lock) async throws -> Value
    ) async throws -> Value {
        let held: Lock = try await lock(name, timeout: timeout)
        let work: Task<Value, any Error> = Task { try await held.fenced { try await body(held) } }
        let watcher: Task<Void, Never> = Task {
            await held.waitUntilLost()
            work.cancel()
        }
        let result: Result<Value, any Error> = await withTaskCancellationHandler {
            await work.result
        } onCancel: {
            work.cancel()
        }
        await held.release()
        await watcher.value
        let value: Value = try result.get()
        guard held.wasLost else { return value }
        var error = HuddleError(
            .lockLost,
            "the lock was lost before the work under it was finished"
        )
        error.mayTakeEffect = true
        throw error
    }
}

extension HuddleError {
    package static var lockTaken: HuddleError {
        HuddleError(
            .timedOut,
            "the lock was not granted in time, because it is taken",
            hint: nil,
            commandHint: "run 'huddle locks' to see who holds it"
        )
    }
}

extension Node {
    /// Passes a command to the engine from any thread.
    nonisolated func post(_ command: LeaseCommand) {
        loop.execute { [weak self] in
            self?.assumeIsolated { if !$0.isStopped { $0.handle(.lease(command)) } }
        }
    }

    func hear(_ event: LockEvent, of request: RequestID) {
        stay.locks[request]?.take(event)
        guard case .ended = event else { return }
        stay.locks[request] = nil
        driver.answer(request, with: nil)
    }

    /// Starts a renewal, and returns when the lease ends if that is confirmed.
    fileprivate func renewLease() -> Instant {
        defer { if !isStopped { handle(.lease(.renew)) } }
        return loop.turnInstant + LeaseTimes.lease
    }

    /// Returns the parts of the grant's ``Fence`` that are known before its token.
    fileprivate func requestLock(
        _ name: String,
        in session: SessionKey,
        timeout: Duration?,
        status: LockStatus
    ) throws(HuddleError) -> (room: UInt64, holder: UInt64) {
        try require(session.membership)
        guard !Task.isCancelled else { throw .cancelled }
        // A node may be out of the shared session for a while, during which a request only has to wait.
        guard session.id == .shared || localParticipant(of: session) != nil else {
            throw .notJoined
        }
        stay.locks[status.request] = status
        let bounded: Duration? = timeout.map { min(max($0, .zero), .seconds(1_000_000_000)) }
        handle(.lease(.lock(status.request, name: name, session: session.id, timeout: bounded)))
        return (driver.engine.fenceRoom ?? 0, driver.engine.process.tag)
    }

    fileprivate func error(for ending: LockEvent.Ending) -> HuddleError {
        switch ending {
        case .released, .lost: isStopped ? .stopped : isMember ? .notJoined : .membershipEnded
        case .full: HuddleError(.full(.locks, limit: SessionLimits.lockRequests))
        case .tooSlow: .unresponsive("the links to the other members are too slow to hold a lock")
        case .taken: .lockTaken
        case .timedOut where stay.view?.isPrimary == true:
            HuddleError(.timedOut, "the lock was not granted in time")
        case .timedOut:
            .unresponsive("the lock was not granted in time, because \(primaryShortage)")
        }
    }
}
