extension Status {
    /// One line on whether the node can do its work, for `systemctl status`.
    package var summary: String {
        let problems: [String] =
            (storeFailure.map { ["cannot store the room: \($0)"] } ?? [])
            + (node.waitingFor ?? []).map { "waiting for \($0)" }
        return (problems + [standing]).joined(separator: "; ")
    }

    private var standing: String {
        if let transfer = room?.transfer { return "catching up: \(transfer.text)" }
        guard let room, room.phase == .joined else {
            return "not in a room" + (room?.reason.map { ": \($0)" } ?? "")
        }
        let members: [Member] = room.members ?? []
        let side: String =
            room.isPrimary == true
            ? "primary" : "not primary" + (room.waitsFor?.text.map { ", waits for \($0)" } ?? "")
        return "room \(room.name ?? ""): \(side); "
            + "\(members.count(where: \.isPresent)) of \(members.count) members present"
    }
}
