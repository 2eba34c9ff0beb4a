import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire
import Synchronization

/// Names one stay of a node in a room, from the attempt to enter it until the node is out again.
///
/// Every handle carries one, so that it cannot act on a later room.
struct MembershipID: Hashable, Sendable {
    fileprivate let number: UInt64
}

/// Names a session within one membership; a standing session has the same ID in every room.
struct SessionKey: Hashable, Sendable {
    let id: SessionID
    let membership: MembershipID
}

/// Numbers a node's memberships; any thread may read it.
final class MembershipCounter: Sendable {
    private let number: Atomic<UInt64> = Atomic(0)

    /// The running membership, or the next one while the node is in no room.
    var current: MembershipID { MembershipID(number: number.load(ordering: .acquiring)) }

    func advance() { number.add(1, ordering: .releasing) }
}

/// What a node knows and runs during one stay in a room; a new one replaces it at the end.
///
/// Confined to the node's thread.
final class Membership {
    /// The name that was given or stored, until the room's state has one.
    var roomName: String = ""
    var view: ViewSummary?
    var formerOffers: FormerOffers?
    var journalLimiter: TokenBucket = TokenBucket(CommandType.journalPace)
    var stateLimiter: TokenBucket = TokenBucket(CommandType.statePace)
    let updates: Broadcast<RoomUpdate> = Broadcast(capacity: 1024)
    let notices: Broadcast<Notice> = Broadcast(capacity: 256)
    /// The running attempt to join the room's shared session.
    var sharedJoin: Task<Void, Never>?
    var hasLeftAvailable: Bool = false
    var hasJoinedSharedSession: Bool = false
    /// The locks that are held or waited for.
    var locks: [RequestID: LockStatus] = [:]

    func finish() {
        for request in locks.keys.sorted() { locks[request]?.take(.ended(.lost)) }
        updates.finish()
        notices.finish()
    }
}

extension Node {
    nonisolated var membership: MembershipID { memberships.current }

    /// The key of a session in the current room.
    nonisolated func key(of session: SessionID) -> SessionKey {
        SessionKey(id: session, membership: membership)
    }

    func isCurrent(_ membership: MembershipID) -> Bool {
        membership == self.membership && !registry.isClosed
    }

    /// Throws unless the membership goes on.
    func require(_ membership: MembershipID) throws(HuddleError) {
        guard !isStopped else { throw .stopped }
        guard isCurrent(membership) else { throw .membershipEnded }
    }

    /// Runs `body` on the node's thread; returns `nil` instead if the membership is over.
    @discardableResult
    func read<Value: Sendable>(
        in membership: MembershipID,
        _ body: @Sendable (isolated Node) -> Value?
    ) -> Value? {
        isCurrent(membership) ? body(self) : nil
    }

    /// Begins `body` on the node's thread; throws instead if the membership is over.
    func act<Value: Sendable>(
        in membership: MembershipID,
        _ body: @Sendable (isolated Node) async throws(HuddleError) -> Value
    ) async throws(HuddleError) -> Value {
        try require(membership)
        return try await body(self)
    }
}
