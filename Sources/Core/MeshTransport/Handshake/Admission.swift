import MeshCrypto
import MeshWire

/// Says who may connect as a member: the room's keys, the roster, and the penalties for violations.
struct Admission {
    private struct Penalty {
        let peer: NodeID
        var count: Int = 0
        var (first, until): (Instant, Instant)
    }

    private(set) var room: RoomSecret?
    private(set) var roomKeys: ModeKeys?
    /// The keys of the room's first secret, for members that have missed a rotation.
    private(set) var fallbackKeys: ModeKeys?
    private(set) var revoked: [NodeID: Revocation] = [:]
    /// This node's newest certificate, if it has a valid one.
    var credential: Credential?
    /// The addresses at which this node has reached itself.
    private(set) var ownAddresses: [SocketAddress] = []
    private var roster: Set<NodeID> = []
    private var isOpen: Bool = true
    private var penalties: [Penalty] = []

    /// Returns whether the room's secret changed.
    mutating func setRoom(_ secret: RoomSecret?, fallback: RoomSecret?) -> Bool {
        if fallback == nil || fallbackKeys == nil { fallbackKeys = fallback.map(ModeKeys.member) }
        if let secret, let room, secret.isEqual(to: room) { return false }
        (room, roomKeys) = (secret, secret.map(ModeKeys.member))
        return true
    }

    mutating func setRoster(_ allowed: Set<NodeID>, revoked: [NodeID: Revocation], isOpen: Bool) {
        (roster, self.revoked, self.isOpen) = (allowed, revoked, isOpen)
    }

    func lists(_ peer: NodeID) -> Bool { isOpen || roster.contains(peer) }

    func isRevoked(_ peer: NodeID) -> Bool { revoked[peer] != nil }

    /// Keeps the room's keys out of swap, and returns whether all are locked.
    func lockSecrets() -> Bool {
        let derived: [Secret?] = [roomKeys, fallbackKeys].flatMap { [$0?.psk, $0?.mac1Key] }
        return !(derived + [room?.secret]).compactMap { $0?.lockMemory() }.contains(false)
    }

    mutating func noteOwn(_ address: SocketAddress) {
        ownAddresses = ownAddresses.suffix(15) + [address]
    }

    /// Bars a peer for a second, or for a minute after its third violation within a minute.
    mutating func penalize(_ peer: NodeID, now: Instant) {
        var penalty: Penalty =
            penalties.firstIndex { $0.peer == peer }.map { penalties.remove(at: $0) }
            ?? Penalty(peer: peer, first: now, until: now)
        if now - penalty.first > .seconds(60) { (penalty.count, penalty.first) = (0, now) }
        penalty.count += 1
        penalty.until = now + .seconds(penalty.count >= 3 ? 60 : 1)
        penalties = penalties.suffix(Limits.members - 1) + [penalty]
    }

    func isPenalized(_ peer: NodeID, now: Instant) -> Bool {
        penalties.contains { $0.peer == peer && $0.until > now }
    }
}
