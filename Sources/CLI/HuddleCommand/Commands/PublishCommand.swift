import Glibc
import Huddle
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
    private var inFlight: [ControlClient.Pending] = []
    private var messageCount: Int = 0
    private var recipients: [PublishReceipt.Recipient] = []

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
        while !command.inFlight.isEmpty { try command.receiveReceipt() }
        return command.report(asJSON: invocation.wantsJSON, isAddressed: invocation.has("--to"))
    }

    private init(_ invocation: Invocation) throws(Failure) {
        let to: [String] = invocation.all("--to")
        isFast = invocation.value("--lane")?.lowercased() == "fast"
        options =
            try invocation.channelFields() + [
                JSON.Member("confirm", isFast ? "accepted" : "processed")
            ]
            + (to.isEmpty ? [] : [JSON.Member("to", .array(to.map(JSON.string)))])
        client = try invocation.connect()
    }

    private mutating func sendInput(isRaw: Bool) throws(Failure) {
        var input: FrameBuffer = FrameBuffer()
        while true {
            // A slow pipe or a person should not have to finish before an error shows.
            while !inFlight.isEmpty,
                client.hasInput || !waitReadable([0, client.descriptor], within: .seconds(60))[0]
            {
                guard try receiveReceipt(within: .milliseconds(10)) else { break }
            }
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
        if inFlight.count >= Self.window { try receiveReceipt() }
        let lengths: JSON.Member = JSON.Member("length", .array(payloads.map { .count($0.count) }))
        inFlight.append(
            try client.send("messages.publish", options + [lengths], payloads: payloads)
        )
        messageCount += payloads.count
    }

    /// Adds the oldest request's receipts to the totals, and returns whether they came in time.
    @discardableResult
    private mutating func receiveReceipt(
        within timeout: Duration = .seconds(365 * 86_400)
    ) throws(Failure) -> Bool {
        let reply: ControlReply
        do {
            reply = try client.answer(to: inFlight[0], within: timeout)
        } catch {
            guard error.code == "timeOut" else { throw error }
            return false
        }
        inFlight.removeFirst()
        for receipt in isFast ? [] : try reply.decode(PublishReceipt.self).recipients {
            guard
                let index = recipients.firstIndex(where: { $0.fingerprint == receipt.fingerprint })
            else {
                recipients.append(receipt)
                continue
            }
            let order: [Publication.Receipt.Outcome] = [
                .failed, .pending, .noSubscriber, .received,
            ]
            recipients[index].outcome =
                order.first(where: [receipt.outcome, recipients[index].outcome].contains) ?? .failed
            recipients[index].count += receipt.count
        }
        return true
    }

    private mutating func report(asJSON: Bool, isAddressed: Bool) -> Int32 {
        // A member that came or went has confirmed only the requests that included it.
        for index in recipients.indices
        where recipients[index].outcome == .received && recipients[index].count < messageCount {
            recipients[index].outcome = .noSubscriber
        }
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
            "a subscriber must run on another member, from before the first message to the last"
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
            JSON.Member("lane", .string(lane ?? "reliable")),
        ]
    }

    /// An operand as it was given, even if it is not UTF-8.
    fileprivate func bytes(ofOperand index: Int) -> [UInt8] {
        rawArguments().last {
            String(decoding: $0, as: UTF8.self).utf8.elementsEqual(operands[index].utf8)
        }
            ?? Array(operands[index].utf8)
    }
}
