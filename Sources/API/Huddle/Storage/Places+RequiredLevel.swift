import MeshEngine
import MeshStore
package import MeshWire

extension Places {
    /// The feature level of the room that was stored last, if this version is too old to resume it.
    package var requiredLevel: FeatureLevel? {
        let storage: RoomStorage = RoomStorage(RoomStore(path: rooms), database: nil)
        guard let level = try? storage.load(nil)?.record.level, level > .current else { return nil }
        return level
    }
}
