import Huddle
import HuddleConsole
import HuddleControl

/// `huddle status`: this node, its room, who leads, which sessions run.
enum StatusCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        try invocation.run(.status, text)
    }

    /// The status as a person reads it.
    private static func text(_ status: Status) -> String {
        let node = status.node
        var lines = [
            "\(label("node"))\(Style.bold(node.name.printable))  "
                + "\(node.fingerprint.printable.prefix(8))  UDP \(node.port)  "
                + "pid \(node.pid)  up \(uptime(node.uptime))"
        ]
        let versions: VersionCheck = VersionCheck(status: status)
        let mismatches: [(message: String, fix: String)] =
            [versions.staleNode].compactMap(\.self) + versions.refusedPeers
        lines += (mismatches + status.warnings + [status.room?.primaryWarning].compactMap(\.self))
            .map {
                "\(Style.yellow("warning")) \($0.message.printable); \($0.fix)"
            }
        let notes: [String?] =
            [
                status.damagedDatabase.map(Status.warning(damagedDatabase:)),
                status.admitsAnyKey.map { _ in
                    "this room predates member lists, so its secret admits any key; once "
                        + "'huddle peers' lists all members, run 'huddle remove --unlisted'"
                },
            ]
            + (node.waitingFor ?? []).map { "waiting for \($0)" }
            + (status.storageNotes ?? []) + (status.keyChanges ?? []).map(\.message)
        for note in notes.compactMap(\.self) + (status.room?.usage?.warnings ?? []) {
            lines.append("\(Style.yellow("warning")) \(note.printable)")
        }
        guard let room = status.room else {
            lines.append(
                "\(label("room"))none; run 'huddle join CODE', or 'huddle down' and 'huddle "
                    + "up --room NAME'"
            )
            return (lines + faults(status)).joined(separator: "\n")
        }
        guard room.phase != .left else {
            lines.append("\(label("room"))none: \(Style.yellow(room.reason.shown))")
            return (lines + faults(status)).joined(separator: "\n")
        }
        guard room.phase != .connecting else {
            let name = room.name ?? ""
            let sought =
                name.isEmpty ? "the inviting node's room" : "room \(Style.bold(name.printable))"
            let activity: String = room.transfer?.text.printable ?? "looking for \(sought)"
            lines.append("\(label("room"))none yet: \(activity)")
            return (lines + faults(status)).joined(separator: "\n")
        }
        let all = room.members ?? []
        let members = all.filter { $0.isPresent }
        let away = all.filter { !$0.isPresent }
        var head = "\(label("room"))\(Style.bold(room.name.shown))  "
        let people: [Person] = Person.all(among: members)
        head += "\(people.count) \(people.count == 1 ? "member" : "members")  "
        head += "view \(room.epoch ?? "none")"
        if let isPrimary = room.isPrimary {
            head +=
                "  "
                + (isPrimary ? Style.dim("primary") : Style.yellow("not the primary partition"))
        }
        if room.suspended != nil || room.epoch == nil { head += "  " + Style.yellow("writes wait") }
        lines.append(head)
        for person in people {
            lines.append("        " + line(person.member))
            lines += person.programs.map { "          " + line($0) }
        }
        lines += absences(away)
        for session in status.sessions {
            // The node's own sessions bear its name in front.
            let activity = session.activity.printable.replacing(
                "huddle.",
                with: "",
                maxReplacements: 1
            )
            let names: String = session.names(among: people).joined(separator: ", ").printable
            lines.append("\(label("session"))\(activity)  \(names)")
        }
        lines += room.usage.map(describe) ?? []
        if let offers = status.offers {
            let names: [String] = offers.newest.map { "\($0.name) from \($0.from)" }
            lines.append(
                "\(label("offers"))\(OfferSummary.list(names, of: offers.count).printable); "
                    + "run 'huddle files get --all'"
            )
        }
        for slow in status.slowSubscribers ?? [] {
            lines.append(
                "\(label("waiting"))for the subscriber of '\(slow.channel.printable)' on \(slow.name.printable)"
            )
        }
        if !status.invites.isEmpty {
            let slots = status.invites.joined(separator: ", ")
            lines.append("\(label("open"))invitation \(slots)")
        }
        if let count = room.conflicts, count > 0 {
            let things = count == 1 ? "1 conflict" : "\(count) conflicts"
            lines.append(
                "\(label("open"))\(Style.yellow(things)) after a merge; run 'huddle values "
                    + "conflicts'"
            )
        }
        return (lines + faults(status)).joined(separator: "\n")
    }

    /// One line for each session that has values, and one for the room if there are several.
    private static func describe(_ usage: StateUsage) -> [String] {
        func size(_ bytes: Int, _ fullness: Double) -> String {
            "\((bytes + 1023) / 1024) KiB, \(Int(100 * fullness)) % full"
        }
        var lines: [String] = usage.sessions.map { session in
            let keys: String = session.keys == 1 ? "1 key" : "\(session.keys) keys"
            return
                "\(session.name.printable)  \(keys), \(size(session.bytes, usage.fullness(of: session)))"
        }
        if lines.count > 1 {
            lines.append("all sessions  \(size(usage.bytes, usage.roomFullness))")
        }
        return lines.map { label("values") + $0 }
    }

    /// Who is away: each in a line of its own, or all in one if they are many.
    private static func absences(_ away: [Status.Member]) -> [String] {
        guard away.count > 4 else { return away.map { "        " + line($0) } }
        let counts = Dictionary(grouping: away) { $0.name.printable }.mapValues(\.count)
        let names = counts.sorted { $0.key < $1.key }.map { name, count in
            count == 1 ? name : "\(name) (\(count))"
        }
        return ["        \(Style.dim("○")) \(away.count) away: \(names.joined(separator: ", "))"]
    }

    private static func line(_ member: Status.Member) -> String {
        let isPresent = member.isPresent
        let isLeader = member.isLeader
        let mark = isLeader ? Style.yellow("★") : isPresent ? Style.green("●") : Style.dim("○")
        var line =
            "\(mark) \(member.name.printable.padded(20)) \(member.fingerprint.printable.prefix(8))"
        if isLeader { line += "  leader" }
        if member.isServer == true { line += "  server" }
        if member.isTemporary == true { line += "  temporary" }
        if member.isLocal { line += "  this node" }
        if let owner = member.owner { line += "  program of \(owner.printable.prefix(8))" }
        if let guests = member.guests {
            line += "  guests: \(guests.joined(separator: ", ").printable)"
        }
        if !isPresent { line += "  away" }
        return line
    }

    private static func faults(_ status: Status) -> [String] {
        (status.faults?.active ?? []).map {
            Style.red("fault".padded(8)) + FaultCommand.summary($0)
        }
    }

    private static func label(_ text: String) -> String { Style.dim(text.padded(8)) }

    private static func uptime(_ seconds: Int64) -> String {
        if seconds < 120 { return "\(seconds) s" }
        return seconds < 7200 ? "\(seconds / 60) min" : "\(seconds / 3600) h"
    }
}

/// `huddle peers`: the others, their addresses, round trips and losses.
enum PeersCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        try invocation.run(.peers, text)
    }

    private static func text(_ answer: PeerList) -> String {
        guard !answer.peers.isEmpty || answer.offline != nil else {
            return "no peers; run 'huddle invite' to invite one"
        }
        var grid = Grid([
            "", "name", "fingerprint", "address", "state", "rtt", "lost", "sent", "received",
        ])
        for peer in answer.peers {
            grid.add([
                peer.isLeader ? Style.yellow("★") : " ",
                peer.name.printable,
                String(peer.fingerprint.printable.prefix(8)),
                peer.address.shown,
                peer.via.map { "via \($0.printable)" } ?? peer.state.printable,
                peer.rttMilliseconds.map { "\(decimals($0, 1)) ms" } ?? "-",
                peer.lossPercent.map { "\(decimals($0, 1)) %" } ?? "-",
                peer.datagramsSent.map(String.init) ?? "-",
                peer.datagramsReceived.map(String.init) ?? "-",
            ])
        }
        for member in answer.offline ?? [] {
            let key: String = String(member.fingerprint.printable.prefix(8))
            grid.add([" ", member.name.printable, key, "-", "offline", "-", "-", "-", "-"])
        }
        let notes: [String] = answer.peers.compactMap { peer in
            peer.narrowPath.map { "\(peer.name.printable): \($0)" }
        }
        return ([grid.text] + notes).joined(separator: "\n")
    }
}
