import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleText
import MeshCrypto
import MeshEngine

/// `huddle join`: enters a room with a code or a link.
enum JoinCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let addresses: [String] = try invocation.peerAddresses().map(\.description)
        if !addresses.isEmpty, invocation.operands.isEmpty, !invocation.has("--link-file"),
            !invocation.has("--link-fd"),
            let status: Status = try? invocation.ask(.status).decode(),
            status.room?.phase == .joined, status.room?.isUnused != true
        {
            return try show(
                invocation.ask(.dialMembers(addresses: addresses)),
                "reconnected to",
                invocation
            )
        }
        let target = try secret(invocation)
        // A typing error needs no node, and sends nothing.
        do {
            _ = try Invitation(target)
        } catch {
            var failure = Failure(error)
            if target.hasPrefix("huddle:"), !target.contains("&") {
                failure.hint = "quote the link: the shell treats '&' as the end of a command"
            }
            throw failure
        }
        let client: ControlClient
        do {
            client = try invocation.connect()
        } catch {
            guard error.code == "notRunning", error.details == nil else { throw error }
            throw Failure(
                "notRunning",
                "cannot join: no node is running",
                hint:
                    "run 'huddle up --detach --no-room', then join again; the code has not "
                    + "been used",
                exit: ExitCode.unreachable
            )
        }
        if !invocation.wantsJSON { Terminal.log("looking for the room…") }
        return try show(client.join(target, at: addresses), "joined", invocation)
    }

    private static func show(
        _ reply: ControlReply,
        _ verb: String,
        _ invocation: Invocation
    ) throws(Failure) -> Int32 {
        try invocation.show(reply) { (answer: EnteredRoom) in
            let names: String = (answer.members ?? []).joined(separator: ", ").printable
            return "\(Style.green("✓")) \(verb) room \(Style.bold(answer.room.printable))"
                + (names.isEmpty ? "; not yet merged with the other members" : " with \(names)")
        }
        warn(storeFailure: try reply.decode(EnteredRoom.self).storeFailure)
        return ExitCode.success
    }

    static func warn(storeFailure: String?) {
        guard let (message, fix) = storeFailure.map(Status.warning) else { return }
        Terminal.log("huddle: \(message.printable)\n        \(fix)")
    }

    /// What was typed: an operand, a file's content, a descriptor's, or the answer to the prompt.
    private static func secret(_ invocation: Invocation) throws(Failure) -> String {
        let sources = [
            invocation.operands.first, invocation.value("--link-file"),
            invocation.value("--link-fd"),
        ].compactMap { $0 }
        guard sources.count <= 1 else {
            throw .usage("specify only one of CODE, --link-file and --link-fd", command: "join")
        }
        if !invocation.operands.isEmpty {
            let word: String = invocation.operands.joined(separator: " ")
            try checkArgument(
                word,
                command: "join",
                alternative: "use 'huddle join' with --link-file FILE or --link-fd N, or run it "
                    + "without arguments and paste the link"
            )
            return word
        }
        if let path = invocation.value("--link-file") { return try readFile(path) }
        if let number: Int32 = try invocation.number("--link-fd", in: 0...1023) {
            return try read(number, name: "descriptor \(number)")
        }
        return try prompt()
    }

    private static func prompt() throws(Failure) -> String {
        guard Terminal.isInteractive else {
            throw .usage("'huddle join' needs CODE or LINK", command: "join")
        }
        Terminal.show("code or link: ")
        Signals.release()
        let line = withoutEcho { readLine() }
        Terminal.print()
        guard let line, !line.isEmpty else {
            throw .usage("no code or link was entered", command: "join")
        }
        return line
    }

    static func readFile(_ path: String) throws(Failure) -> String {
        guard let descriptor = openForReading(path) else {
            throw Failure(
                "file",
                "cannot read \(path.printable): \(systemMessage(errno))",
                exit: ExitCode.usage
            )
        }
        defer { close(descriptor) }
        return try read(descriptor, name: path.printable)
    }

    private static func read(_ descriptor: Int32, name: String) throws(Failure) -> String {
        // A link with all its hints has less than 400 bytes.
        guard let bytes = readSome(descriptor), !bytes.isEmpty else {
            throw Failure(
                "file",
                "cannot read a code or link from \(name): it is empty or unreadable",
                exit: ExitCode.usage
            )
        }
        return Charset.decode(bytes).split(whereSeparator: \.isNewline).map { String($0).trimmed }
            .first { !$0.isEmpty && !$0.hasPrefix("#") } ?? ""
    }

    /// Hides an invitation that was given as an argument, and warns if it is a reusable link.
    ///
    /// Throws for a link that is marked as permanent. `alternative` says how else to give it.
    static func checkArgument(_ word: String, command: String, alternative: String) throws(Failure)
    {
        overwriteArguments()
        var link: InviteLink?
        if case .link(let parsed)? = try? Invitation(word).target { link = parsed }
        guard link?.isSingleUse != false, !word.contains("?u=0"), !word.contains("&u=0") else {
            throw .usage(
                "a reusable link is a long-lived secret and cannot be passed as an argument, "
                    + "where other users can read it",
                hint: alternative,
                command: command
            )
        }
        guard let link, link.isSingleUse == nil else { return }
        Terminal.log(
            "huddle: warning: this reusable link stays valid after you join, and other users of "
                + "this machine can read arguments\n        next time, \(alternative)"
        )
    }
}

extension String {
    /// The text without spaces at its ends.
    var trimmed: String {
        let head = drop { $0.isWhitespace }
        return String(head.reversed().drop { $0.isWhitespace }.reversed())
    }
}
