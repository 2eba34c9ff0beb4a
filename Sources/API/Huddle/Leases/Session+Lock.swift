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
    /// <doc:Guarantees> has the exact rules.
    public final class Lock: Sendable {
        /// The time that a holder has to stop after the loss of its lock.
        package static var margin: Duration { LeaseTimes.margin }

        /// A number that is larger than those of all earlier holders.
        public var token: UInt64 { fence.token }
        package let fence: Fence

        private let stay: StayHandle
        private let status: LockStatus
        private let isReleasedInTime: Atomic<Bool> = Atomic(false)

        fileprivate init(fence: Fence, status: LockStatus, stay: StayHandle) {
            self.fence = fence
            self.status = status
            self.stay = stay
        }

        deinit { giveUp() }

        /// Whether the lock is still held; it does not wait for the node's thread.
        public var isHeld: Bool { remaining > .zero }

        fileprivate var wasLost: Bool { !isHeld && !isReleasedInTime.load(ordering: .acquiring) }

        /// How long the lock is certain to be held from now.
        package var remaining: Duration {
            status.end.map { max($0 - stay.node.instant, .zero) } ?? .zero
        }

        /// Waits until the primary side has renewed the lease, and returns `false` if it is lost or cancelled first.
        ///
        /// After `true`, later holders see what this node had written before the call, also under `available`.
        public func confirm() async -> Bool {
            let events: MailboxSequence<LockEvent> = status.events()
            let goal: Instant = await stay.run { $0.locks.renew() }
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
            await stay.run { await $0.locks.release(status.request) }
        }

        /// Passes the lock on without waiting.
        package func giveUp() {
            status.close()
            stay.node.post(.unlock(status.request))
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
        let status: LockStatus = LockStatus(node.sends.takeRequest())
        let events: MailboxSequence<LockEvent> = status.events()
        let (room, holder): (UInt64, UInt64) = try await handle.stay.run {
            stay throws(HuddleError) in
            // A request in the shared session waits by itself, and keeps its own timeout.
            if id != .shared { await stay.context.waitForJoin(of: id) }
            return try stay.locks.request(name, in: id, timeout: timeout, status: status)
        }
        var iterator: MailboxSequence<LockEvent>.Iterator = events.makeAsyncIterator()
        switch await iterator.next() {
        case .held(let token, _)?:
            let fence: Fence = Fence(room: room, holder: holder, token: token)
            return Lock(fence: fence, status: status, stay: handle.stay)
        case .ended(let ending)?: throw await handle.stay.run { $0.locks.error(for: ending) }
        case nil:
            node.post(.unlock(status.request))
            throw await node.isStopped ? .stopped : .cancelled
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
