import FoundationEssentials
import MeshStore
import MeshWire

/// The place where a node keeps the records and databases of its rooms.
protocol RoomFiles: Sendable {
    var path: String { get }

    func load() throws(RoomStoreError) -> RoomStore.Contents
    func save(_ record: RoomRecord) throws(RoomStoreError)
    /// Deletes a room's record and database, and returns whether there was a record.
    @discardableResult
    func delete(_ room: RoomID) throws(RoomStoreError) -> Bool
    func databasePath(_ room: RoomID) -> String
    func hasRecord(_ room: RoomID) -> Bool
    func hasDatabase(_ room: RoomID) -> Bool
}

extension RoomStore: RoomFiles {
    func hasDatabase(_ room: RoomID) -> Bool {
        FileManager.default.fileExists(atPath: databasePath(room))
    }
}
