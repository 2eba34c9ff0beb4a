import MeshConsensus
import MeshSession
import MeshWire

/// The files that a node had on offer when it stopped.
///
/// A session ends with its last participant, so the restart of the last running member would lose them.
package struct FormerOffers: Sendable {
    private let membership: MembershipID
    /// Tells their session from a later one of the same name.
    private let sessionStart: Position
    private let records: [JournalRecord]

    /// Returns `nil` if there were none.
    init?(of node: NodeID, in state: RecoveredState?, _ membership: MembershipID) {
        func stored(committedOnly: Bool) -> RoomSession? {
            let room: RoomState? = state?.machine(committedOnly: committedOnly) as? RoomState
            return room?.session(SessionID(standing: FileSharing.sessionName))
        }
        // The stored commit index can lag behind an acknowledged offer. The entries after it can also end the session.
        guard let session = stored(committedOnly: false) ?? stored(committedOnly: true) else {
            return nil
        }
        (self.membership, sessionStart) = (membership, session.startedAt)
        records = session.journal.filter { $0.node == node }
        if records.isEmpty { return nil }
    }

    /// Returns them if their session was replaced by this one, in the same room.
    func lost(by session: RoomSession?, in current: MembershipID) -> [JournalRecord] {
        guard let session, current == membership, session.startedAt != sessionStart else {
            return []
        }
        return records
    }
}
