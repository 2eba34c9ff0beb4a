import MeshEngine

/// Tracks the nodes of a run that leave the room for good, and their way back by invitation.
struct ReturningMembers {
    private var quitters: Set<Life> = []
    private var joiners: Set<Life> = []
    /// The last roster of each node that is out of the room.
    private var formerRosters: [Int: Roster] = [:]

    /// The processes that are following an invitation, sorted.
    var guests: [Life] { joiners.sorted() }

    func isQuitting(_ life: Life) -> Bool { quitters.contains(life) }

    func isJoining(_ life: Life) -> Bool { joiners.contains(life) }

    mutating func willQuit(_ life: Life) { quitters.insert(life) }

    mutating func didLeave(_ node: Int, with roster: Roster?) { formerRosters[node] = roster }

    mutating func willJoin(_ life: Life) { joiners.insert(life) }

    /// Ends a process's attempt to join, and returns whether it was following an invitation.
    @discardableResult
    mutating func endJoin(_ life: Life) -> Bool { joiners.remove(life) != nil }

    /// Ends the attempt of a node that has a stored room, and returns the record to resume it with.
    mutating func resume(_ life: Life, granted: RoomRecord) -> RoomRecord {
        var record: RoomRecord = granted
        if let known = formerRosters[life.node] { record.roster?.merge(known) }
        joiners.remove(life)
        return record
    }
}
