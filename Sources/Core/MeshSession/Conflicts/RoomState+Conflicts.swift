import MeshWire

extension RoomState {
    /// Replaces the list of conflicts, and records what that changes.
    mutating func replaceConflicts(with list: ConflictList) {
        let old: ConflictList = exchange(&conflicts, with: list)
        for event in RoomDifference.events(from: old, to: list) { events.append(event) }
    }

    /// Removes a conflict, whatever its losing sides are by now.
    mutating func acknowledge(_ id: Conflict.ID) throws(CommandRefusal) {
        guard conflicts.lostCount(of: id) > 0 else { throw .noSuchConflict }
        acknowledge([ConflictReceipt(id, lostCount: .max)])
    }

    /// Removes the conflicts that have gained no losing side since they were seen, and returns their number.
    @discardableResult mutating func acknowledge(_ receipts: [ConflictReceipt]) -> Int {
        let seen: [Conflict.ID] = receipts.filter {
            let count: Int = conflicts.lostCount(of: $0.id)
            return count > 0 && count <= $0.lostCount
        }.map(\.id)
        let ids: [Conflict.ID] = Set(seen).sorted()
        conflicts.remove(ids, paging)
        for id in ids { events.append(.conflictSettled(id.session, id.subject, key: id.key)) }
        return ids.count
    }

    /// Lists the commands that merges have undone and that a snapshot has no space for.
    mutating func list(
        undone commands: [ValueEdit],
        in session: SessionID,
        at position: Position
    ) throws(CommandRefusal) {
        // The refusal of mergeable writes leaves space for what the sides still hold.
        guard conflicts.lostBytes < 2 * SessionLimits.conflictBytes else {
            throw .full(.conflicts, limit: SessionLimits.conflictBytes)
        }
        let remains: [Conflict] = commands.map {
            MachineRemains.command($0.key, $0.value ?? [], by: .zero, at: position, in: session)
        }
        var list: ConflictList = conflicts
        list.add(remains.filter { conflicts.lostCount(of: $0.id) == 0 }, paging)
        replaceConflicts(with: list)
    }

    /// Refuses a write that could become a conflict while too many are open, because no merge drops one.
    func requireSpaceForConflicts(_ command: RoomCommand) throws(CommandRefusal) {
        guard !conflicts.isEmpty, command.isLasting,
            conflicts.lostBytes >= SessionLimits.conflictBytes
        else { return }
        switch command {
        case .delete, .importValues(_, .cancel): return
        default: throw .full(.conflicts, limit: SessionLimits.conflictBytes)
        }
    }
}
