import Huddle
import HuddleClient
import MeshNet
import MeshWire

/// The response to `lock.acquire` and `lock.check`.
package struct LockInfo: Codable, Sendable {
    /// The number by which the connection names the lock.
    package let lock: Int
    package let token: UInt64
    /// Names this grant in writes that must not outlast it.
    package let fence: String
    /// How long the lock is certain to be held; zero once it is lost.
    package let validMilliseconds: Int
}

/// One client's locks and ephemeral values, which end with its connection.
actor ClientLeases: LoopActor {
    nonisolated let loop: EventLoop
    nonisolated let owner: Values.Owner
    /// A lock stays here after its loss, until the client has released it.
    private var locks: [Int: Session.Lock] = [:]
    private var lastNumber: Int = 0
    private var isClosed: Bool = false

    init(node: Node) { (loop, owner) = (node.loop, Values.Owner(on: node)) }

    func acquire(
        _ name: String,
        in session: Session,
        timeout: Duration?,
        for client: Client
    ) async throws -> LockInfo {
        guard locks.count < ControlMessage.pendingMaximum else {
            throw ControlFailure(
                "tooMany",
                "a connection has at most \(ControlMessage.pendingMaximum) locks",
                hint: "release each lock, even one that was lost"
            )
        }
        let lock: Session.Lock = try await session.lock(name, timeout: timeout)
        guard !isClosed else { throw CancellationError() }
        lastNumber += 1
        locks[lastNumber] = lock
        Task { [number = lastNumber] in
            await lock.waitUntilLost()
            if locks[number] != nil { client.link.send(.event(.lockLost, ["lock": number])) }
        }
        return describe(lock, number: lastNumber)
    }

    /// Says how long a lock lasts; `confirming` first waits until the room has renewed it.
    func check(_ number: Int, confirming: Bool) async throws -> LockInfo {
        let lock: Session.Lock = try find(number)
        let isConfirmed: Bool = confirming ? await lock.confirm() : true
        return describe(lock, number: number, isValid: isConfirmed)
    }

    func release(_ number: Int) async throws {
        let lock: Session.Lock = try find(number)
        locks[number] = nil
        await lock.release()
    }

    /// Ends everything; a client that has not hung up itself may still be acting on its locks, and gets time to stop.
    func close(hasHungUp: Bool) {
        isClosed = true
        owner.end()
        let held: [Session.Lock] = exchange(&locks, with: [:]).sorted { $0.key < $1.key }.map(
            \.value
        )
        guard !held.isEmpty else { return }
        Task {
            if !hasHungUp { await loop.sleep(for: Session.Lock.margin) }
            for lock in held { lock.giveUp() }
        }
    }

    private func find(_ number: Int) throws(ControlFailure) -> Session.Lock {
        guard let lock = locks[number] else {
            throw .request("this connection has no lock \(number)")
        }
        return lock
    }

    private func describe(_ lock: Session.Lock, number: Int, isValid: Bool = true) -> LockInfo {
        LockInfo(
            lock: number,
            token: lock.token,
            fence: lock.fence.description,
            validMilliseconds: isValid ? Int(lock.remaining.milliseconds) : 0
        )
    }
}
