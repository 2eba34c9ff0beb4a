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
        let room: RoomState? = state?.committedMachine() as? RoomState
        guard let session = room?.session(SessionID(standing: FileSharing.sessionName)) else {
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
