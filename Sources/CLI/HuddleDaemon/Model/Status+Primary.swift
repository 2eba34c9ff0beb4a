extension Status.Room {
    /// Says that this side of the room is not the primary one, whom it waits for, and what to do.
    package var primaryWarning: (message: String, fix: String)? {
        guard phase == .joined, isPrimary != true else { return nil }
        if let transfer {
            return (
                "this node is \(transfer.text)",
                "final writes, reads and locks wait until that is done"
            )
        }
        guard epoch != nil else {
            return (
                "no member in reach has the room's state, so writes and locks are refused",
                "start a member that has it, or run 'huddle adopt' if all members were down at once"
            )
        }
        let waiting: String = suspended == nil ? "locks" : "writes and locks"
        let problem: String =
            "this side is not the primary partition, so messages and files work, but \(waiting) do not"
        guard let waitsFor else {
            return (
                "\(problem): enough voters are in reach, but they have not formed a view yet",
                "if this lasts, run 'huddle doctor' on each of them"
            )
        }
        let wait: String = "\(problem): it waits for \(waitsFor.text ?? "more voters")"
        guard waitsFor.haveLostWrites != true else {
            return (wait, "run 'huddle adopt' to go on without those writes")
        }
        let isOne: Bool = waitsFor.count == 1 && waitsFor.members.count == 1
        let fix: String =
            isOne
            ? "start or reconnect that machine, or run 'huddle adopt' if it is gone for good"
            : "start or reconnect those machines, or run 'huddle adopt' if they are gone for good"
        let caveat: String =
            "; the room has no disks, so a node that restarts has lost its vote and any writes that "
            + "only it had"
        return (wait, waitsFor.areDiskless == true ? fix + caveat : fix)
    }
}
