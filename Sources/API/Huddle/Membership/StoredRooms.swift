package import HuddleStorage
import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshWire

/// The rooms on a node's disk: which one it resumes, which ones it keeps, and what is wrong with them.
package struct StoredRooms {
    package static let staleWarning: String =
        "this node's stored state may be outdated, so its vote counts only if all members are present"

    package let storage: RoomStorage
    private let key: NodeID

    init(_ storage: RoomStorage, of key: NodeID) {
        self.storage = storage
        self.key = key
    }

    /// The rooms that the node has left without deleting their state, the latest first.
    var kept: [KeptRoom] {
        storage.keptRooms.map { KeptRoom($0.room, name: $0.name, path: $0.path) }
    }

    /// The damage that was found since the start, apart from a damaged database.
    package var notes: [String] {
        guard let failure = storage.invites?.failure else { return storage.notes }
        return storage.notes + [
            "this node's links cannot be stored, so they admit nobody, and a crash may lose them or undo a revocation: \(failure)"
        ]
    }

    /// Whether nobody else was ever in the present room, as far as this node knows.
    package var wasAlwaysAlone: Bool { storage.record?.addresses.isEmpty ?? true }

    /// The identifier and the first secret of a room that this node has just created.
    package var ticket: [UInt8] { storage.record.map { RoomTicket.bytes(of: $0.secret) } ?? [] }

    func warnings(isStale: Bool) -> [String] {
        let current: [String?] = [
            storage.damagedPath.map { "the room's database was damaged, and is now '\($0)'" },
            storage.failure.map { "the room cannot be stored: \($0)" },
            isStale ? Self.staleWarning : nil,
        ]
        return storage.notes + current.compactMap(\.self)
    }

    /// Waits until the room is stored, and tries again if that has failed.
    package func finishSaving() async {
        await storage.flush()
        storage.repair()
        await storage.flush()
    }

    /// Returns the last stored room, or the last with this name, unless that has rejected this node.
    func record(named name: String? = nil) throws(HuddleError) -> RoomRecord? {
        do { return try storage.load(for: key, named: name) } catch { throw HuddleError(error) }
    }

    func room(_ id: RoomID?, named name: String? = nil) throws(HuddleError) -> StoredRoom? {
        do { return try storage.load(id, named: name) } catch { throw HuddleError(error) }
    }

    func state(of room: RoomID) throws(HuddleError) -> RecoveredState? {
        do { return try storage.loadState(of: room) } catch { throw HuddleError(error) }
    }

    /// Returns whether a room is stored that has had other members.
    package func hasSharedRoom() throws(HuddleError) -> Bool {
        try record()?.addresses.isEmpty == false
    }

    /// Returns whether a room of this name is stored that the node has not left, even if it has rejected the node.
    package func hasRoom(named name: String) throws(HuddleError) -> Bool {
        try room(nil, named: name) != nil
    }

    /// Returns the policy that was chosen for the stored room with this name, if any was.
    package func policy(ofRoom name: String) throws(HuddleError) -> PartitionPolicy? {
        try record(named: name)?.policy.map(PartitionPolicy.init)
    }

    /// Returns the name of the room that the next start can resume, if a readable one is stored.
    package func roomToResume() async -> String? {
        await storage.flush()
        return (try? record())?.name
    }

    /// Returns a kept room's record with a new secret, and with this node as its only member.
    func record(recovering kept: KeptRoom) throws(HuddleError) -> RoomRecord? {
        guard storage.storesState else {
            throw HuddleError(
                .refused,
                "this node keeps values in memory only, so it cannot open '\(kept.path)'",
                hint: "call useSQLite() on the node's configuration",
                commandHint: "run 'huddle down', and start the node without --ephemeral"
            )
        }
        var random: SystemSecrets = SystemSecrets()
        guard let stored = try room(kept.room), stored.standing == .left else { return nil }
        return stored.record(recoveredBy: key, using: &random)
    }

    /// Deletes a room that the node has left, or only its secret if nobody else may have its state.
    func retire(
        _ stored: StoredRoom,
        name: String,
        mayBeSoleCopy: Bool
    ) async throws(HuddleError) -> KeptRoom? {
        let room: RoomID = stored.record.secret.room
        // A node without a database has not read the one of an earlier run, or passed it on.
        let isKept: Bool = storage.hasDatabase(of: room) && (mayBeSoleCopy || !storage.storesState)
        if isKept { storage.forgetSecrets(of: stored, name: name) } else { storage.delete(room) }
        await storage.flush()
        guard let failure = storage.failure else { return kept.first { $0.room == room } }
        guard !isKept else {
            throw HuddleError(
                .roomFile,
                "left the room and kept its values, but cannot erase its secret: \(failure)",
                hint: "free some disk space, restart the node, and leave the room again"
            )
        }
        throw HuddleError(
            .roomFile,
            "left the room, but cannot delete its files: \(failure)",
            hint: "remove \(storage.path)"
        )
    }
}

/// A room's identifier and secret, with which the nodes of an experiment enter it without files or invitations.
enum RoomTicket {
    static func bytes(of secret: RoomSecret) -> [UInt8] {
        secret.room.bytes + secret.secret.bytes.copied
    }

    static func record(
        _ ticket: [UInt8],
        addresses: [SocketAddress],
        policy: PartitionPolicy
    ) -> RoomRecord? {
        let key: [UInt8] = ticket.suffix(32)
        guard let room = RoomID(ticket.dropLast(32)) else { return nil }
        let secret: RoomSecret = RoomSecret(room: room, counter: 1, secret: Secret(key.raw))
        return RoomRecord(secret: secret, name: "", addresses: addresses, policy: policy.inner)
    }
}
