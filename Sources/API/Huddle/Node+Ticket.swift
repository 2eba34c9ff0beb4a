import HuddleStorage
import MeshCrypto
import MeshEngine
package import MeshWire

// Lets the nodes of an experiment enter their room without files or invitations.
extension Node {
    /// The identifier and the first secret of a room that this node has just created.
    package var roomTicket: [UInt8] {
        guard let secret = storage.record?.secret else { return [] }
        return secret.room.bytes + secret.secret.bytes.copied
    }

    /// Resumes the room of a ticket, as if its record were stored.
    package func resumeRoom(
        ticket: [UInt8],
        addresses: [SocketAddress],
        policy: PartitionPolicy
    ) async throws(HuddleError) -> Room {
        let key: [UInt8] = ticket.suffix(32)
        guard let room = RoomID(ticket.dropLast(32)) else { throw .noRoom }
        let secret: RoomSecret = RoomSecret(room: room, counter: 1, secret: Secret(key.raw))
        let record: RoomRecord = RoomRecord(
            secret: secret,
            name: "",
            addresses: addresses,
            policy: policy.inner
        )
        guard let resumed = try await resume(record) else { throw .noRoom }
        return resumed
    }
}
