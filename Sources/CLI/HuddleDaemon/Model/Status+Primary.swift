extension Status.Room {
    /// Says that this side of the room is not the primary one, whom it waits for, and what to do.
    package var primaryWarning: (message: String, fix: String)? {
        guard phase == .joined, isPrimary != true else { return nil }
        guard epoch != nil else {
            return (
                "no member in reach has the room's state, so writes and locks are refused",
                "start a member that has it, or run 'huddle adopt' if all members were down at once"
            )
        }
        let effect: String =
            suspended == nil ? "no lock is granted" : "writes are refused and no lock is granted"
        let problem: String = "this side is not the primary partition, so \(effect)"
        guard let waitsFor else {
            return (
                "\(problem): enough voters are in reach, but they have not formed a view yet",
                "if this lasts, run 'huddle doctor' on each of them"
            )
        }
        let isOne: Bool = waitsFor.count == 1 && waitsFor.members.count == 1
        return (
            "\(problem): it waits for \(waitsFor.description)",
            isOne
                ? "start or reconnect that machine, or run 'huddle adopt' if it is gone for good"
                : "start or reconnect those machines, or run 'huddle adopt' if they are gone for good"
        )
    }
}

extension Status.MissingVoters {
    fileprivate var description: String {
        let names: String = members.map(\.name).joined(separator: ", ")
        let noun: String = areServers ? "server" : "member"
        guard members.count >= count else {
            return "\(count) more \(noun)\(count == 1 ? "" : "s")"
                + (members.isEmpty ? "" : ", including \(names)")
        }
        guard members.count > 1 else { return "the \(noun) \(names)" }
        return (members.count > count ? "\(count) of " : "") + "the \(noun)s \(names)"
    }
}
