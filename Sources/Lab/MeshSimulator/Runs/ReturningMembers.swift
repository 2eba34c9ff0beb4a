import MeshEngine

/// Tracks the nodes of a run that leave the room for good, and their way back by invitation.
struct ReturningMembers {
    private var quitters: Set<Life> = []
    private var joiners: Set<Life> = []
    /// The removals that each node knew of when it left the room.
    private var formerRemovals: [Int: [UInt8]] = [:]

    /// The processes that are following an invitation, sorted.
    var guests: [Life] { joiners.sorted() }

    func isQuitting(_ life: Life) -> Bool { quitters.contains(life) }

    func isJoining(_ life: Life) -> Bool { joiners.contains(life) }

    mutating func willQuit(_ life: Life) { quitters.insert(life) }

    mutating func didLeave(_ node: Int, with roster: Roster?) {
        formerRemovals[node] = roster?.encodedRemovals
    }

    mutating func willJoin(_ life: Life) { joiners.insert(life) }

    /// Ends a process's attempt to join, and returns whether it was following an invitation.
    @discardableResult
    mutating func endJoin(_ life: Life) -> Bool { joiners.remove(life) != nil }

    /// Ends the attempt of a node that has a stored room, and returns the record to resume it with.
    mutating func resume(_ life: Life, granted: RoomRecord) -> RoomRecord {
        var record: RoomRecord = granted
        try? record.roster?.merge(removals: formerRemovals[life.node] ?? [])
        joiners.remove(life)
        return record
    }
}
