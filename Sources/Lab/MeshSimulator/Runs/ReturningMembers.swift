import MeshEngine
import MeshWire

/// Tracks the nodes of a run that leave the room for good, and their way back by invitation.
struct ReturningMembers {
    private var quitters: Set<Life> = []
    private var joiners: Set<Life> = []
    /// The record that each node had when it left the room; it keeps the removals and the level.
    private var formerRecords: [Int: RoomRecord] = [:]
    /// The member that invited each process.
    private(set) var inviters: [Life: Int] = [:]

    /// The processes that are following an invitation, sorted.
    var guests: [Life] { joiners.sorted() }

    func isQuitting(_ life: Life) -> Bool { quitters.contains(life) }

    func isJoining(_ life: Life) -> Bool { joiners.contains(life) }

    mutating func willQuit(_ life: Life) { quitters.insert(life) }

    mutating func didLeave(_ node: Int, with record: RoomRecord?) { formerRecords[node] = record }

    mutating func willJoin(_ life: Life, invitedBy inviter: Int) {
        joiners.insert(life)
        inviters[life] = inviter
    }

    /// Ends a process's attempt to join, and returns whether it was following an invitation.
    @discardableResult
    mutating func endJoin(_ life: Life) -> Bool { joiners.remove(life) != nil }

    /// Ends the attempt of a node that has a stored room, and returns the record to resume it with.
    mutating func resume(_ life: Life, granted: RoomRecord) -> RoomRecord {
        var record: RoomRecord = granted
        let former: RoomRecord? = formerRecords[life.node]
        try? record.roster?.merge(removals: former?.roster?.encodedRemovals ?? [])
        record.level = former?.level ?? .base
        joiners.remove(life)
        return record
    }
}
