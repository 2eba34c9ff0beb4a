import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshCrypto

/// What a node says when it is up.
struct Greeting: Codable, Sendable {
    var name: String
    var fingerprint: String
    var port: UInt16
    var pid: Int32 = getpid()
    @Nullable var room: String?
    var isNew: Bool = false
    var others: [String] = []
    /// Present if `--join-file` was used to enter the room.
    var hasJoined: Bool?
    var storeFailure: String?
    var damagedDatabase: String?
    var storageNotes: [String]?
    /// Present if the node was removed from its stored room.
    var wasRemoved: Bool?
    /// Why the node stays without a room, if its stored one has rejected it.
    var rejection: String?
    /// The interfaces and hosts that the node is waiting for, in words.
    var waitingFor: [String]?
    /// The stored room that a new one has displaced.
    var previousRoom: String?
    /// The options of an earlier start that still narrow access.
    var remembered: [String]?

    /// The greeting of a node that was running already.
    init(_ status: Status) {
        (name, fingerprint) = (status.node.name, status.node.fingerprint)
        (port, pid, hasJoined) = (status.node.port, status.node.pid, true)
        storeFailure = status.storeFailure
        room = status.room?.name
        others =
            status.room?.members?.filter { !$0.isLocal && $0.isPresent && $0.owner == nil }.map(
                \.name
            ) ?? []
    }

    init(node: Node) {
        name = node.configuration.displayName
        fingerprint = node.id.fingerprint
        port = node.port
    }

    /// The first line of a background node's log.
    var logLine: String {
        let place: String? = room.map {
            isNew ? "new room \($0.printable)" : "room \($0.printable)"
        }
        return
            "\(name.printable) is up: \(fingerprint.prefix(8)), UDP \(port), pid \(pid), "
            + (place ?? rejection.map { "no room: \($0)" } ?? "no room")
            + (waitingFor ?? []).map { "; waiting for \($0.printable)" }.joined()
    }

    func text(isForeground: Bool) -> String {
        let short: Substring = fingerprint.prefix(8)
        var head: String = "\(Style.green("✓")) \(Style.bold(name.printable)) is up"
        head += "  \(short)  UDP \(port)"
        if !isForeground { head += "  pid \(pid)" }
        var lines: [String] = [head]
        if let room {
            let shown: String = Style.bold(room.isEmpty ? "(name not known yet)" : room.printable)
            if isNew {
                lines.append("  new room \(shown); run 'huddle invite' to invite others")
            } else if others.isEmpty {
                let verb: String = hasJoined == true ? "in" : "resumed"
                lines.append("  \(verb) room \(shown); no other members are reachable yet")
            } else {
                let names: String = others.map(\.printable).joined(separator: ", ")
                lines.append(
                    "  \(hasJoined == true ? "in" : "resumed") room \(shown) with \(names)"
                )
            }
        } else {
            lines.append("  not in a room; join one with 'huddle join CODE'")
        }
        if let remembered {
            lines.append("  as before: \(remembered.joined(separator: " ").printable)")
        }
        for missing in waitingFor ?? [] {
            lines.append("  \(Style.yellow("warning")) waiting for \(missing.printable)")
        }
        if let rejection {
            lines.append("  \(Style.yellow("warning")) \(rejection)")
        } else if wasRemoved == true {
            lines.append(
                "  \(Style.yellow("warning")) a member had removed this node from its previous room"
            )
        }
        if let previousRoom {
            // A name selects the latest room that has it.
            let steps: String =
                previousRoom == room
                ? "'huddle leave', 'huddle down' and 'huddle up'"
                : "'huddle down', and 'huddle up --room NAME' with that name"
            lines.append(
                "  the previous room \(Style.bold(previousRoom.printable)) is still stored; to go back, run \(steps)"
            )
        }
        if let (message, fix) = storeFailure.map(Status.warning) {
            lines.append("  \(Style.yellow("warning")) \(message.printable); \(fix)")
        }
        for note in (damagedDatabase.map { [Status.warning(damagedDatabase: $0)] } ?? [])
            + (storageNotes ?? [])
        {
            lines.append("  \(Style.yellow("warning")) \(note.printable)")
        }
        if isForeground {
            lines.append(
                Style.dim("  press Ctrl-C to stop; run other commands in another terminal")
            )
        }
        return lines.joined(separator: "\n")
    }
}
