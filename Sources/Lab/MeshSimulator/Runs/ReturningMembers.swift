import MeshCrypto
import MeshEngine
import MeshWire

/// Tracks the nodes of a run that leave the room for good, and their way back by invitation.
struct ReturningMembers {
    /// The processes that were told to leave for good, each with its view at that time.
    private var quitters: [Life: ViewSummary?] = [:]
    private var joiners: Set<Life> = []
    /// What each node has kept of the room since it was last in it.
    private var formerRooms: [Int: StoredRoom] = [:]
    /// The member that invited each process.
    private(set) var inviters: [Life: Int] = [:]

    /// The processes that are following an invitation, sorted.
    var guests: [Life] { joiners.sorted() }

    func isQuitting(_ life: Life) -> Bool { quitters[life] != nil }

    func isJoining(_ life: Life) -> Bool { joiners.contains(life) }

    mutating func willQuit(_ life: Life, from view: ViewSummary?) { quitters[life] = .some(view) }

    /// Applies a node's rules to the record of one that is out, and returns whether it keeps the room's state.
    mutating func didLeave(_ life: Life, with record: RoomRecord, cause: ExitCause) -> Bool {
        let room: StoredRoom = StoredRoom(member: record)
        var secrets: SeededSecrets = SeededSecrets(seed: UInt64(life.node))
        formerRooms[life.node] =
            switch quitters[life] {
            case nil: room.afterRemoval()
            case let view?
            where StoredRoom.holdsSoleCopy(in: view, isConfirmed: !cause.isUnconfirmed):
                room.afterLeaving(overwritingWith: &secrets)
            default: nil
            }
        return formerRooms[life.node] != nil
    }

    mutating func willJoin(_ life: Life, invitedBy inviter: Int) {
        joiners.insert(life)
        inviters[life] = inviter
    }

    /// Ends a process's attempt to join, and returns whether it was following an invitation.
    @discardableResult
    mutating func endJoin(_ life: Life) -> Bool { joiners.remove(life) != nil }

    /// Ends the attempt of a node that has a stored room, and returns the record to resume it with.
    mutating func resume(_ life: Life, granted: RoomRecord) throws(Violation) -> RoomRecord {
        joiners.remove(life)
        guard let record = try? formerRooms[life.node]?.record(mergedWith: granted) else {
            throw Violation("a stored room can be resumed", "\(life) has its state, but no record")
        }
        return record
    }
}
