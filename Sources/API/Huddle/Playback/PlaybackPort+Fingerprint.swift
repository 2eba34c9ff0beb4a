import HuddleStorage
import MeshEngine
import MeshCrypto
package import MeshWire

extension PlaybackPort {
    /// The fingerprint of a part of somebody's copy; `nil` outside a room.
    ///
    /// Keyed by the room's number, which nobody outside knows: so only members can tell which film it is, and
    /// only those who have it.
    package func fingerprint(of sample: [UInt8]) async -> Digest? {
        guard let room = await node.read(in: session.membership, { $0.roomID }) else { return nil }
        return Digest(Hash.derive(.item, key: room.bytes.raw, sample.raw).bytes.copied)
    }
}

extension Node {
    fileprivate var roomID: RoomID? { storage.record?.secret.room }
}
