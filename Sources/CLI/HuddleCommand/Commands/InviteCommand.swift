import Huddle
import HuddleConsole
import HuddleControl

/// `huddle invite`: a code and a link for one guest.
enum InviteCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let client = try invocation.connect()
        if invocation.has("--close") {
            try client.ask(.closeInvites)
            Terminal.print(invocation.wantsJSON ? "{}" : "all invitations are closed")
            return ExitCode.success
        }
        guard !(invocation.has("--code") && invocation.has("--link")) else {
            throw .usage("--code and --link cannot be used together", command: "invite")
        }
        let waits = invocation.has("--wait")
        if waits { try client.ask(.subscribe(topic: "invites")) }
        let reply = try client.ask(.openInvite)
        let answer: InviteInfo = try reply.decode()
        let code = answer.code.printable
        let link = answer.link.printable
        if invocation.wantsJSON {
            Terminal.print(reply.json)
        } else if invocation.has("--link") {
            Terminal.print(link)
        } else if invocation.has("--code") {
            Terminal.print(code)
        } else {
            let minutes = (answer.secondsLeft + 59) / 60
            Terminal.print("Run this on the other machine within \(minutes) minutes:")
            Terminal.print()
            Terminal.print("    huddle join \(Style.bold(code))")
            Terminal.print()
            Terminal.print("The invitation admits one guest, who can also use this link:")
            Terminal.print()
            // A shell takes '&' and '?' for its own.
            Terminal.print("    huddle join '\(link)'")
            if Terminal.hasColor, let code = QRCode(encoding: link), code.columns <= terminalWidth()
            {
                Terminal.print()
                Terminal.print(code.text)
            }
        }
        guard waits else { return ExitCode.success }
        return try wait(client, slot: answer.slot, asJSON: invocation.wantsJSON)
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
