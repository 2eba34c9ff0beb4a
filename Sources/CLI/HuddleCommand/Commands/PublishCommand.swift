import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshNet

/// `huddle publish`: sends messages to the subscribers of a channel, and reports who read them.
struct PublishCommand {
    private struct Summary: Encodable {
        let messages: Int
        /// Absent on the fast lane.
        let recipients: [PublishReceipt.Recipient]?
    }

    /// The most requests that wait for their receipts.
    private static let window: Int = 64
    private static let batchLimit: Int = 1024

    private let client: ControlClient
    private let options: [JSON.Member]
    private let isFast: Bool
    private var tally: ReceiptTally
    private var (unanswered, messageCount): (Int, Int) = (0, 0)
    /// Whether more input may follow, so that a loss cannot wait for the summary.
    private var isStreaming: Bool = false

    private var recipients: [PublishReceipt.Recipient] { tally.totals(after: messageCount) }

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        var command: PublishCommand = try PublishCommand(invocation)
        // A read of standard input would not notice a held signal.
        Signals.release()
        if invocation.operands.count == 2 {
            try command.send([invocation.bytes(ofOperand: 1)])
        } else {
            try command.sendInput(isRaw: invocation.has("--raw"))
        }
        // The node gives up on a silent member after 30 s, and then sends its receipt.
        while command.unanswered > 0 || command.tally.expectsMore { try command.receive() }
        return command.report(asJSON: invocation.wantsJSON, isAddressed: invocation.has("--to"))
    }

    private init(_ invocation: Invocation) throws(Failure) {
        let to: [String] = invocation.all("--to")
        isFast = invocation.value("--lane")?.lowercased() == "fast"
        options =
            try invocation.channelFields() + [
                JSON.Member("confirm", isFast ? "accepted" : "processed"),
                JSON.Member("receipts", true),
            ]
            + (to.isEmpty ? [] : [JSON.Member("to", .array(to.map(JSON.string)))])
        tally = ReceiptTally(isAddressed: !to.isEmpty)
        client = try invocation.connect()
    }

    private mutating func sendInput(isRaw: Bool) throws(Failure) {
        var input: FrameBuffer = FrameBuffer()
        isStreaming = true
        defer { isStreaming = false }
        while true {
            try awaitInput()
            guard let bytes = readSome(0, limit: 64 << 10) else {
                throw Failure(
                    "file",
                    "cannot read standard input: \(systemMessage(errno))",
                    exit: ExitCode.usage
                )
            }
            if bytes.isEmpty { break }
            input.append(bytes)
            var lines: [[UInt8]] = []
            while !isRaw, let line = input.popLine() {
                if lines.count == Self.batchLimit || lines.first?.count ?? 0 > bytes.count {
                    try send(exchange(&lines, with: []))
                }
                lines.append(line)
            }
            if !lines.isEmpty { try send(lines) }
            try check(size: input.count)
        }
        if isRaw || input.count > 0, let rest = input.pop(input.count) { try send([rest]) }
    }

    private func check(size: Int) throws(Failure) {
        guard size > Publication.byteLimit else { return }
        throw Failure(
            "tooLarge",
            "message \(messageCount + 1) is larger than \(Publication.byteLimit) bytes",
            hint: "split it, or use 'huddle send' for files",
            exit: ExitCode.usage
        )
    }

    private mutating func send(_ payloads: [[UInt8]]) throws(Failure) {
        try check(size: payloads[0].count)
        while unanswered >= Self.window { try receive() }
        let lengths: JSON.Member = JSON.Member("length", .array(payloads.map { .count($0.count) }))
        _ = try client.send("messages.publish", options + [lengths], payloads: payloads)
        (unanswered, messageCount) = (unanswered + 1, messageCount + payloads.count)
    }

    /// Takes the node's lines until there is input; a slow pipe should not have to end before a loss shows.
    private mutating func awaitInput() throws(Failure) {
        while true {
            while client.hasInput { try receive() }
            let isReadable: [Bool] = waitReadable([0, client.descriptor], within: .seconds(60))
            if isReadable[0] { return }
            if isReadable[1] { try receive() }
        }
    }

    /// Waits up to a minute for a response or a `receipt`, and adds it to the totals.
    private mutating func receive() throws(Failure) {
        guard let line = try client.nextEvent(within: .seconds(60)) else { return }
        if let error = line.header.error { throw error }
        let isResponse: Bool = line.header.event == nil
        if isResponse { unanswered -= 1 }
        guard !isFast, isResponse || line.header.event == EventKind.receipt.rawValue else { return }
        let receipts: [PublishReceipt.Recipient] = try line.decode(PublishReceipt.self).recipients
        for warning in tally.add(receipts, isResponse: isResponse) where isStreaming {
            Terminal.log("huddle: warning: \(warning)")
        }
    }

    private func report(asJSON: Bool, isAddressed: Bool) -> Int32 {
        let summary: Summary = Summary(
            messages: messageCount,
            recipients: isFast ? nil : recipients
        )
        Terminal.print(asJSON ? JSON(encoding: summary).description : text)
        let isMissed: Bool = recipients.contains {
            $0.outcome != .received && (isAddressed || $0.outcome != .noSubscriber)
        }
        return isMissed ? ExitCode.unreachable : ExitCode.success
    }

    private var text: String {
        guard messageCount > 0 else { return "nothing was sent, because the input is empty" }
        let sent: String = messageCount == 1 ? "1 message" : "\(messageCount) messages"
        guard !isFast else { return "\(sent) sent on the fast lane, which confirms nothing" }
        func line(_ start: String, _ isSelected: (PublishReceipt.Recipient) -> Bool) -> [String] {
            let names: [String] = recipients.filter(isSelected).map(\.name.printable)
            return names.isEmpty ? [] : ["\(start) \(names.joined(separator: ", "))"]
        }
        let receivers: [String] =
            line("\(sent) received by") { $0.outcome == .received }
            + recipients.filter { $0.outcome != .received && $0.count > 0 }.map {
                "only \($0.count) of \(sent) received by \($0.name.printable)"
            }
        let isUnheard: Bool = recipients.allSatisfy { $0.outcome == .noSubscriber && $0.count == 0 }
        let hint: String =
            "a subscriber must run on another member, or here with --local, from before the first message to the last"
        let others: [[String]] = [
            line("no subscriber on") { $0.outcome == .noSubscriber && $0.count == 0 },
            line("not responding, still queued for") { $0.outcome == .pending },
            line("not delivered to") { $0.outcome == .failed },
            isUnheard ? [Style.dim(hint)] : [],
        ]
        return ((receivers.isEmpty ? ["\(sent) received by nobody"] : receivers) + others.joined())
            .joined(separator: "\n")
    }
}

extension Invocation {
    /// The members of a request that select the channel in the first operand.
    func channelFields() throws(Failure) -> [JSON.Member] {
        let lane: String? = try choice("--lane") { ["reliable", "fast"].contains($0) ? $0 : nil }
        return [
            JSON.Member("channel", .string(operands[0])),
            JSON.Member("session", .string(value("--session") ?? "room")),
        ] + (lane.map { [JSON.Member("lane", .string($0))] } ?? [])
    }

    /// An operand as it was given, even if it is not UTF-8.
    fileprivate func bytes(ofOperand index: Int) -> [UInt8] {
        rawArguments().last {
            String(decoding: $0, as: UTF8.self).utf8.elementsEqual(operands[index].utf8)
        }
            ?? Array(operands[index].utf8)
    }
}
