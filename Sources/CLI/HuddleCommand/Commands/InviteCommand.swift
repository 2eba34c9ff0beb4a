import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleWeb
import MeshCrypto
import MeshFaults

/// `huddle invite`: opens, lists and closes invitations.
enum InviteCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        try checkOptions(invocation)
        if let path = invocation.value("--link-file") { try checkLinkFile(path) }
        let uses: Int? = try invocation.number("--uses", in: Invite.useLimits)
        let seconds: Int? = try lifetime(invocation)
        let client = try invocation.connect()
        if invocation.has("--list") {
            try invocation.show(client.ask(.listInvites), table)
            let status: Status = try client.ask(.status).decode(Status.self)
            // A room without disks may never be primary again, so its invitations stay open.
            if status.room?.suspended != nil, status.node.options?["--ephemeral"] == nil {
                Terminal.log(
                    "huddle: this node is not on the primary side, so its earlier stored links and "
                        + "invitations for several guests admit nobody for now"
                )
            }
            return ExitCode.success
        }
        if invocation.has("--close") || invocation.has("--revoke") {
            let slot: Int? = try invocation.value("--revoke").map { text throws(Failure) in
                try Self.slot(of: text, among: client.ask(.listInvites).decode())
            }
            try client.ask(.closeInvites(slot: slot))
            let text: String =
                slot.map { "invitation \($0) is closed" } ?? "all invitations are closed"
            Terminal.print(invocation.wantsJSON ? "{}" : text)
            return ExitCode.success
        }
        let waits = invocation.has("--wait")
        if waits { try client.ask(.subscribe(topic: "invites")) }
        let temporary: Bool? = invocation.has("--temporary") ? true : nil
        let reply = try client.ask(.openInvite(uses: uses, seconds: seconds, temporary: temporary))
        let answer: InviteInfo = try reply.decode()
        let file: String? = invocation.value("--link-file")
        if let file { try save(answer, to: file, client) } else { makeOutputPrivate() }
        if let file {
            let text: String = "saved a link for \(guests(answer)) in \(file.printable)"
            Terminal.print(
                invocation.wantsJSON ? JSON.record(["file": .string(file)]).description : text
            )
        } else if invocation.wantsJSON {
            Terminal.print(reply.json)
        } else if invocation.has("--link") {
            Terminal.print(answer.link.printable)
        } else if invocation.has("--code") {
            Terminal.print(answer.code.printable)
        } else {
            explain(answer)
        }
        if seconds != nil, answer.isLasting != true {
            Terminal.log(
                "huddle: warning: this node does not store invitations, so the link ends when it stops"
            )
        }
        for _ in 0..<(waits ? answer.usesLeft ?? 1 : 0) {
            let status: Int32 = try wait(client, slot: answer.slot, asJSON: invocation.wantsJSON)
            guard status == ExitCode.success else { return status }
        }
        return ExitCode.success
    }

    /// Throws unless the path names a new or empty file, or one with an earlier link.
    private static func checkLinkFile(_ path: String) throws(Failure) {
        guard !["", "-"].contains(path) else {
            throw .usage(
                "--link-file takes a file's name",
                hint: "--link prints the link",
                command: "invite"
            )
        }
        // Opening a pipe would block; saving refuses anything but a regular file.
        let file: URL = URL(filePath: path).resolvingSymlinksInPath()
        guard (try? file.resourceValues(forKeys: [.isRegularFileKey]))?.isRegularFile == true,
            let start = try? FileHandle(forReadingFrom: file).read(upToCount: 4096),
            !String(decoding: start, as: UTF8.self).contains("huddle:?")
        else { return }
        throw Failure(
            "file",
            "\(path.printable) was not replaced, because it holds something other than a link",
            hint: "choose another name, or delete that file",
            exit: ExitCode.usage
        )
    }

    /// Writes a link to a private file, and closes its invitation if that fails.
    private static func save(
        _ invite: InviteInfo,
        to path: String,
        _ client: ControlClient
    ) throws(Failure) {
        do {
            try BackupCommands.write(Array((invite.link + "\n").utf8), to: path)
        } catch {
            _ = try? client.ask(.closeInvites(slot: invite.slot))
            throw error
        }
    }

    private static func guests(_ invite: InviteInfo) -> String {
        let uses: Int = invite.usesLeft ?? 1
        return uses == 1 ? "one guest" : "\(uses) guests"
    }

    private static func checkOptions(_ invocation: Invocation) throws(Failure) {
        let exclusive: [[String]] =
            [["--code", "--link", "--link-file"], ["--list", "--close", "--revoke", "--uses"]]
            + ["--expires", "--temporary", "--link-file"].map {
                ["--list", "--close", "--revoke", $0]
            }
        guard
            let given = exclusive.map({ $0.filter(invocation.has) }).first(where: { $0.count > 1 })
        else { return }
        throw .usage("\(given[0]) and \(given[1]) cannot be used together", command: "invite")
    }

    /// The seconds that `--expires` names.
    static func lifetime(_ invocation: Invocation) throws(Failure) -> Int? {
        guard let text = invocation.value("--expires") else { return nil }
        let units: [Substring: Double] = ["s": 1, "m": 60, "min": 60, "h": 3600, "d": 86_400]
        guard let match = text.lowercased().trimmed.wholeMatch(of: /([0-9.]{1,9}) ?([a-z]+)/),
            let number = Double(match.1), let unit = units[match.2],
            Invite.lifetimeLimits.contains(.seconds(number * unit))
        else {
            throw .usage(
                "--expires takes a time from 1s to 30d, such as 90min, not '\(text.printable)'",
                command: invocation.command.name
            )
        }
        return Int(number * unit)
    }

    /// Finds an invitation by its number, code or link.
    private static func slot(of text: String, among list: InviteList) throws(Failure) -> Int {
        let found: InviteInfo? = (list.invites + (list.reserved ?? [])).first {
            $0.slot == Int(text) || $0.code == InviteCode(text)?.text
                || $0.link.prefix(57) == text.prefix(57)
        }
        if let found { return found.slot }
        throw Failure(
            "noMatch",
            "no open invitation of this node has that number, code or link",
            hint: "run 'huddle invite --list'"
        )
    }

    private static func timeLeft(_ invite: InviteInfo) -> String {
        let units: [(seconds: Int64, name: String)] = [
            (86_400, "days"), (3600, "hours"), (60, "minutes"),
        ]
        let (seconds, name): (Int64, String) =
            units.first { invite.secondsLeft >= $0.seconds * 19 / 10 } ?? (1, "seconds")
        return "\(max((invite.secondsLeft + seconds / 2) / seconds, 1)) \(name)"
    }

    private static func table(_ list: InviteList) -> String {
        let invites: [InviteInfo] = list.invites + (list.reserved ?? [])
        guard !invites.isEmpty else { return "no open invitations" }
        var grid: Grid = Grid(["number", "code", "uses left", "expires in"])
        for invite in invites {
            let uses: String = invite.usesLeft == 0 ? "retry only" : "\(invite.usesLeft ?? 1)"
            let code: String = invite.code.isEmpty ? "link only" : invite.code.printable
            grid.add(["\(invite.slot)", code, uses, timeLeft(invite)])
        }
        return grid.text
    }

    private static func explain(_ invite: InviteInfo) {
        let uses: Int = invite.usesLeft ?? 1
        let link: String = invite.link.printable
        Terminal.print(
            "Run this on \(uses == 1 ? "the other" : "each guest's") machine within \(timeLeft(invite)):"
        )
        Terminal.print()
        Terminal.print("    huddle join \(Style.bold(invite.code.printable))")
        Terminal.print()
        Terminal.print(
            "The invitation admits \(guests(invite)), who can also use this link:"
        )
        Terminal.print()
        // A shell takes '&' and '?' for its own.
        Terminal.print("    huddle join '\(link)'")
        if Terminal.hasColor, let code = QRCode(encoding: link), code.columns <= terminalWidth() {
            Terminal.print()
            Terminal.print(code.text)
        }
    }

    private static func wait(
        _ client: ControlClient,
        slot: Int,
        asJSON: Bool
    ) throws(Failure) -> Int32 {
        while true {
            if let signal = Signals.take() { return Signals.exitCode(signal) }
            guard let line = try client.nextEvent(within: .milliseconds(100)) else { continue }
            let event: InviteEvent = try line.decode()
            guard event.slot == slot else { continue }
            if asJSON { Terminal.print(line.json) }
            if line.header.event == EventKind.inviteUsed.rawValue {
                if !asJSON { Terminal.print("\(Style.green("✓")) \(event.name.shown) joined") }
                return ExitCode.success
            }
            throw Failure(
                "inviteBurned",
                event.reason.shown,
                hint: "run 'huddle invite' for a new invitation"
            )
        }
    }
}
