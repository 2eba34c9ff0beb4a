import MeshConsensus
package import MeshCrypto
package import MeshWire

/// What a node keeps of a room on its disk, and the rules for keeping, forgetting and resuming it.
///
/// Nodes and the simulator share these rules. Whatever becomes of a membership, the room's removals are
/// kept. No other member may know of a removal, which must hold if this node returns.
package struct StoredRoom: Sendable {
    package enum Standing: Sendable {
        case member
        /// A member has removed the node, which can still say from which room.
        case removed
        /// The node has left for good, and keeps only the state that nobody else may have.
        case left
    }

    /// It has no roster unless the node is a member.
    package let record: RoomRecord
    package let standing: Standing
    /// What remains of the roster when the node is out of the room.
    package let encodedRemovals: [UInt8]

    package init(member record: RoomRecord) {
        self.record = record
        standing = .member
        encodedRemovals = []
    }

    /// Creates the room of a node that is out of it.
    package init(former record: RoomRecord, encodedRemovals: [UInt8]) {
        var rest: RoomRecord = record
        rest.roster = nil
        self.record = rest
        self.encodedRemovals = encodedRemovals
        // A room's first secret has the counter 1, so only one that was overwritten has 0.
        standing = record.secret.counter == 0 ? .left : .removed
    }

    /// Returns whether a node that leaves for good may hold the only copy of an acknowledged write.
    ///
    /// Only a durable member of its view is sure to have received it. A side that waits for the primary one
    /// cannot take over the node's vote either.
    package static func holdsSoleCopy(in view: ViewSummary?, isConfirmed: Bool) -> Bool {
        guard isConfirmed, let view, view.isUsable, view.suspension == nil else { return true }
        return view.members.count(where: \.isDurable) == 1
    }

    /// Returns whether the roster lacks the node's key, as in a copied home whose key was replaced.
    ///
    /// A room that never had another member has nobody to invite a new key, and so takes any.
    package func rejects(_ key: NodeID) -> Bool {
        guard let roster = record.roster, !roster.isOpen else { return false }
        return !roster.members.contains(key) && roster.permanentMembers.count > 1
    }

    package func afterRemoval() -> StoredRoom {
        StoredRoom(
            former: record,
            encodedRemovals: record.roster?.encodedRemovals ?? encodedRemovals
        )
    }

    /// Returns the room without its secret and its addresses.
    package func afterLeaving(overwritingWith source: inout some SecretSource) -> StoredRoom {
        var blank: RoomRecord = record
        blank.secret = RoomSecret(room: record.secret.room, counter: 0, secret: source.secret())
        blank.addresses = []
        let next: StoredRoom = StoredRoom(
            former: blank,
            encodedRemovals: afterRemoval().encodedRemovals
        )
        assert(next.standing == .left)
        return next
    }

    /// Returns the record that opens the state of a left room again, with a new secret and no other member.
    package func record(
        recoveredBy key: NodeID,
        using source: inout some SecretSource
    ) -> RoomRecord {
        assert(standing == .left, "a member resumes its room with the secret that it has")
        let secret: RoomSecret = RoomSecret(
            room: record.secret.room,
            counter: 1,
            secret: source.secret()
        )
        var recovered: RoomRecord = RoomRecord(secret: secret, name: record.name, addresses: [])
        recovered.roster = Roster(secret: secret, founder: key)
        return recovered
    }

    /// Returns the record to resume with, after an inviter has granted its secret, roster and address.
    package func record(mergedWith granted: RoomRecord) throws(WireError) -> RoomRecord {
        assert(granted.secret.room == record.secret.room, "an invitation resumes only its own room")
        var merged: RoomRecord = record
        merged.secret = granted.secret
        merged.addresses = granted.addresses + record.addresses
        merged.roster = granted.roster
        // A recovered room has a roster and secrets of its own, which the inviter's room never had.
        if let known = record.roster,
            known.firstSecret.generation == granted.roster?.firstSecret.generation
        {
            merged.roster?.merge(known)
        }
        try merged.roster?.merge(removals: encodedRemovals)
        return merged
    }
}
