import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl

/// `huddle chat`: one line, or a conversation.
enum ChatCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        guard let text = invocation.operands.first else { return try converse(invocation) }
        guard !text.trimmed.isEmpty else {
            throw .usage("the message is empty", command: "chat")
        }
        let answer = try invocation.ask(.sendChat(text: text), within: .seconds(45))
        try invocation.show(answer) { Style.dim(receipt($0)) }
        let result: ChatReceipt = try answer.decode()
        return reportMissed(result, text) || result.delivered.isEmpty
            ? ExitCode.unreachable : ExitCode.success
    }

    /// Logs an error if a member missed the message, and returns whether one did.
    private static func reportMissed(_ receipt: ChatReceipt, _ text: String) -> Bool {
        guard !receipt.missed.isEmpty else { return false }
        let names: String = receipt.missed.joined(separator: ", ").printable
        let start: String = String(text.prefix(40)).printable + (text.count > 40 ? "…" : "")
        Terminal.log("huddle: '\(start)' did not reach \(names): unreachable or not in the chat")
        Terminal.log("        run 'huddle peers' to check the connections")
        return true
    }

    /// Who got a message, in words.
    private static func receipt(_ answer: ChatReceipt) -> String {
        let delivered = answer.delivered.map(\.printable)
        let missed = answer.missed.map(\.printable)
        var parts: [String] = []
        if !delivered.isEmpty { parts.append("delivered to \(delivered.joined(separator: ", "))") }
        if !missed.isEmpty { parts.append("not delivered to \(missed.joined(separator: ", "))") }
        return parts.isEmpty
            ? "not delivered: no other members are in the room" : parts.joined(separator: "; ")
    }

    private static func converse(_ invocation: Invocation) throws(Failure) -> Int32 {
        let client = try invocation.connect()
        try client.ask(.subscribe(topic: "room"))
        try client.ask(.subscribe(topic: "chat"), within: .seconds(30))
        if !invocation.wantsJSON, Terminal.isInteractive {
            Terminal.print(
                Style.dim("joined the chat; type a line to send it, or press Ctrl-D to exit")
            )
        }
        var typed: [UInt8] = []
        var isOpen = true
        var code: Int32 = ExitCode.success
        while true {
            if let signal = Signals.take() { return Signals.exitCode(signal) }
            while let event = try client.nextEvent(within: .zero) { try show(event, invocation) }
            guard isOpen else { return code }
            let ready = waitReadable([client.descriptor, 0], within: .milliseconds(200))
            guard ready[1] else { continue }
            let known: Int = typed.count
            isOpen = fill(&typed)
            guard typed[known...].contains(UInt8(ascii: "\n")) else { continue }
            while let end = typed.firstIndex(of: UInt8(ascii: "\n")) {
                let line = String(decoding: typed[..<end], as: UTF8.self).trimmed
                typed.removeSubrange(...end)
                guard !line.isEmpty else { continue }
                while let event = try client.nextEvent(within: .zero) {
                    try show(event, invocation)
                }
                do {
                    try ChatReceipt.checkLength(of: line)
                    let reply = try client.ask(.sendChat(text: line), within: .seconds(45))
                    if reportMissed(try reply.decode(), line) { code = ExitCode.unreachable }
                } catch {
                    // A conversation goes on after one line that did not get through.
                    if error.code == "closed" { throw error }
                    Terminal.log("huddle: \(error.message)")
                    code = error.exit
                }
            }
        }
    }

    private static func show(_ line: ControlReply, _ invocation: Invocation) throws(Failure) {
        let kind: EventKind? = line.header.event.flatMap(EventKind.init)
        if kind == .roomLeft {
            // Otherwise the next line would go to whatever room the node enters next.
            let departure: DepartureEvent = try line.decode()
            guard !departure.isReplaced else { return }
            throw Failure(
                "noRoom",
                departure.reason,
                hint: "run 'huddle chat' again once the node is in a room"
            )
        }
        guard [.chat, .joined, .left, .away, .returned].contains(kind) else { return }
        guard !invocation.wantsJSON else { return Terminal.print(line.json) }
        let event: ChatEvent = try line.decode()
        let name = (event.label ?? event.from).printable
        switch kind {
        case .chat:
            guard event.isLocal != true || event.isHistory == true || !Terminal.isInteractive else {
                return
            }
            Terminal.print("\(Style.cyan(name)): \(event.text.shown)")
        case .joined: Terminal.print(Style.dim("\(name) joined"))
        case .left: Terminal.print(Style.dim("\(name) left"))
        case .away: Terminal.print(Style.dim("\(name) is away"))
        case .returned: Terminal.print(Style.dim("\(name) is back"))
        default: break
        }
    }

    /// Reads what was typed; `false` at the end of input.
    private static func fill(_ typed: inout [UInt8]) -> Bool {
        guard let bytes = readSome(0) else { return errno == EAGAIN }
        guard !bytes.isEmpty else {
            if !typed.isEmpty { typed.append(UInt8(ascii: "\n")) }
            return false
        }
        typed += bytes
        return true
    }
}
