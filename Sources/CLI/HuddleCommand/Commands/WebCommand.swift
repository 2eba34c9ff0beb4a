import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleWeb

/// `huddle web`: serves the running node's room to browsers.
enum WebCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let port: UInt16 = try invocation.number("--port", in: 0...UInt16.max) ?? 0
        let seconds: Int = try InviteCommand.lifetime(invocation) ?? 12 * 3600
        let access: GuestAccess? = try GuestAccess(invocation, enabledBy: "--lan", ["--interface"])
        let status: Status = try invocation.ask(.status).decode()
        let socket: String = try ControlSocketPath.path(invocation)
        let guests: WebEndpoint? = try await access?.endpoint(nodeAt: socket, usesItsRoom: true)
        let site: WebSite = try WebSite(
            socket: socket,
            owner: WebEndpoint(loopbackPort: port),
            guests: guests,
            places: ControlSocketPath.places(),
            downloads: DownloadFolder.of(nodeAt: socket),
            lifetime: .seconds(seconds)
        ) { Terminal.log("huddle: \($0.printable)") }
        let ending: Ending = Ending()
        ending.followSignals()
        site.start(name: status.node.name) {
            guard !invocation.wantsJSON else { return Terminal.print(site.json.description) }
            Terminal.print(
                "Open this link on this machine. It controls your node, so keep it to yourself:"
            )
            Terminal.print("    \(Style.bold(site.ownerURL ?? ""))")
            if guests != nil { Terminal.print(site.guestInstructions) }
        } log: {
            Terminal.log("huddle: \($0.printable)")
        } invite: {
            let request: Request = .openInvite(seconds: 60, isForProgram: true)
            let invite: InviteInfo = try ControlClient(path: socket).ask(
                request,
                within: .seconds(3)
            ).decode()
            return (invite.link, invite.interfaces.map(Set.init))
        }
        let code: Int32 = await ending.wait()
        await site.stop()
        return code
    }
}

extension WebSite {
    /// `url` is the owner's link, or the guests' if there is no owner's page.
    var json: JSON {
        .record([
            "url": (ownerURL ?? guestURL).map(JSON.string), "guestURL": guestURL.map(JSON.string),
            "fingerprint": fingerprint.map(JSON.string), "secondsLeft": .integer(secondsLeft),
        ])
    }

    var guestInstructions: String {
        let link: String = guestURL ?? ""
        let caution: String =
            fingerprint.map {
                "If a browser warns about the certificate, compare this SHA-256 fingerprint:\n    \($0)"
            }
            ?? Style.yellow(
                "Plain HTTP: others on this network can read the traffic and take the link."
            )
        var lines: [String] = [
            caution, "Guests open this link in a browser:", "    \(Style.bold(link))",
        ]
        if let code = QRCode(encoding: link), code.columns <= terminalWidth() {
            lines.append(Terminal.hasColor ? code.text : code.plainText)
        }
        return lines.joined(separator: "\n")
    }
}
