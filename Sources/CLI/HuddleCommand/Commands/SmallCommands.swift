import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleLab
import MeshFaults

private let lossWarning: String =
    "\n  no other member was online, so any values that only this node had are lost"

/// `huddle leave`: out of the room for good; the node stays up.
enum LeaveCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        try invocation.run(.leaveRoom, words)
    }

    private static func words(_ answer: LeftRoom) -> String {
        let room = Style.bold(answer.room.shown)
        if let path = answer.keptDatabase {
            let recovery: String = "run 'huddle recover \(answer.keptRoom.shown)'"
            return
                "left room \(room); its keys were deleted\n  this node may have the only copy, so the "
                + "room's values stay in '\(path.printable)'\n  "
                + (answer.hasOtherMembers == true
                    ? "they reach the other members if this node is invited again; if those are gone for good, \(recovery)"
                    : "to get them back, \(recovery)")
        }
        return switch answer.stopped {
        case "joining": "cancelled the join attempt; this node is not in a room"
        case "resuming": "stopped reconnecting and left room \(room); its keys were deleted"
        default:
            "left room \(room); its keys and values were deleted"
                + (answer.losesValues == true ? lossWarning : "")
        }
    }
}

/// `huddle recover`: lists the rooms whose state `huddle leave` has kept, or opens one.
enum RecoverCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        guard let room = invocation.operands.first else {
            return try invocation.run(.listKeptRooms, table)
        }
        let reply: ControlReply = try invocation.ask(.recoverRoom(room: room), within: .seconds(60))
        try invocation.show(reply) { (answer: EnteredRoom) in
            "recovered room \(Style.bold(answer.room.printable)); it has a new secret, and this node is its only member"
        }
        return ExitCode.success
    }

    private static func table(_ list: KeptRoomList) -> String {
        guard !list.rooms.isEmpty else { return "no room that this node has left is kept" }
        var grid: Grid = Grid(["id", "room", "database"])
        for room in list.rooms { grid.add([room.id, room.name, room.path].map(\.printable)) }
        return grid.text
    }
}

/// `huddle remove`: takes a member out of the room for good.
enum RemoveCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        guard invocation.has("--unlisted") == invocation.operands.isEmpty else {
            throw .usage(
                "name one member, or use --unlisted",
                hint: "run 'huddle peers' to list the members"
            )
        }
        guard !invocation.has("--unlisted") else {
            return try invocation.run(.closeRoom) { (_: JSON) in
                "only the listed members and invited guests can connect"
            }
        }
        return try invocation.run(.removeMember(member: invocation.operands.joined(separator: " ")))
        {
            (member: MemberKey) in
            "removed \(Style.bold(member.name.printable)) (\(member.fingerprint.printable.prefix(8))); "
                + "the room has a new secret, and its open invitations are closed"
        }
    }
}

/// `huddle adopt`: makes this side of a split the room's primary one.
enum AdoptCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        try invocation.run(.adoptPrimary) { (answer: Adoption) in
            let others: String = (answer.members ?? []).joined(separator: ", ").printable
            guard answer.gaveUpWrites != true else {
                return "the room takes writes again, without those that were lost in the restart"
            }
            return answer.wasPrimary
                ? "this partition is already the primary; nothing to do"
                : "this partition is now the primary: this node "
                    + (others.isEmpty ? "alone" : "and \(others)")
                    + "\nit lacks any write that only the missing members have"
                    + "\nif the missing members return, what both sides wrote may conflict; "
                    + "see 'huddle values conflicts' then"
        }
    }
}

/// `huddle down`: stops the node.
enum DownCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let client = try invocation.connect()
        let start: String =
            (try? client.isSharedService()) == true ? "systemctl start huddle" : "huddle up"
        let reply = try client.ask(.down)
        // The node closes the connection as its last deed.
        let deadline = ContinuousClock.now + .seconds(10)
        while ContinuousClock.now < deadline {
            do {
                _ = try client.nextEvent(within: .milliseconds(200))
            } catch {
                break
            }
        }
        let answer: Shutdown = try reply.decode()
        let brings = answer.resumes == nil ? "it" : "it and resume its room"
        var text = "the node has stopped; run '\(start)' to restart \(brings)"
        if answer.wasTemporary == true {
            text =
                "the node has stopped, and is no longer a member; to return to the room, run "
                + "'huddle up --join-file FILE' with an invitation"
        }
        if answer.losesValues { text += lossWarning }
        Terminal.print(invocation.wantsJSON ? reply.json : text)
        return ExitCode.success
    }
}

/// `huddle demo`: the whole story on one machine.
enum DemoCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let fault = invocation.value("--fault") ?? "loss 5% delay 20ms"
        let conditions: String = try invocation.faultConditions()?.description ?? fault
        return try Demo.run(
            fault: fault,
            conditions: conditions,
            keepsFolder: invocation.has("--keep"),
            isJSON: invocation.wantsJSON
        )
    }
}
