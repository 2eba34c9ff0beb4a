import HuddleStorage
import MeshCrypto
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
