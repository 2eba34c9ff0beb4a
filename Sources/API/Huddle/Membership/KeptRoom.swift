import HuddleStorage
import MeshCrypto
import MeshEngine
import MeshSession
import MeshWire

/// The stored state of a room that this node has left, and that no other member may have.
public struct KeptRoom: Hashable, Sendable, Identifiable {
    /// The first eight characters of the names of the room's files.
    public let id: String
    /// The name that the room had.
    public let name: String
    /// The room's database.
    public let path: String
    let room: RoomID

    init(_ room: RoomID, name: String, path: String) {
        id = hexadecimal(Hash.plain(room.bytes.raw, outputBytes: 16).prefix(4))
        self.name = name
        self.path = path
        self.room = room
    }
}

extension Node {
    /// The rooms whose state ``Room/leave()`` has kept, the latest first.
    public var keptRooms: [KeptRoom] {
        storage.keptRooms.map { KeptRoom($0.room, name: $0.name, path: $0.path) }
    }

    /// Opens a kept room again, with its values, logs and state machines.
    ///
    /// The room gets a new secret, and this node is its only member. If the former members still run
    /// the room, both grant the same locks; join them with a new invitation instead.
    public func recover(_ kept: KeptRoom) async throws(HuddleError) -> Room {
        await waitForCleanup()
        guard storage.storesState else {
            throw HuddleError(
                .refused,
                "this node keeps values in memory only, so it cannot open '\(kept.path)'",
                hint: "call useSQLite() on the node's configuration",
                commandHint: "run 'huddle down', and start the node without --ephemeral"
            )
        }
        var random: SystemSecrets = SystemSecrets()
        guard let stored = try reading({ () throws(StorageError) in try storage.load(kept.room) }),
            stored.standing == .left,
            let room = try await resume(stored.record(recoveredBy: id, using: &random))
        else { throw HuddleError(.noRoom, "the room '\(kept.name)' is no longer kept") }
        // The stored view may wait for members that can no longer connect.
        try await room.adoptPrimary()
        return room
    }

    /// Whether the room has lasting values, log entries, a state machine, or the losing values of a merge.
    package var holdsData: Bool {
        guard let room = driver.engine.room else { return false }
        return !room.conflicts.isEmpty
            || room.sessions.contains {
                $0.values.count > $0.values.totals.ephemeralCount || !$0.log.isUnused
            }
    }
}
