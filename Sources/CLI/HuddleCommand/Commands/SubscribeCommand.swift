import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshNet
import MeshWire
import Synchronization

/// `huddle subscribe`: prints the messages of a channel, and confirms each once it is written.
enum SubscribeCommand {
    private struct Opened: Decodable {
        let subscription: Int
        let warning: String?
    }

    private struct Skipped: Decodable { let count: Int }

    private struct Origin: Decodable {
        let from: String
        let fingerprint: String
        let channel: String?
    }

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        guard !(invocation.has("--raw") && invocation.wantsJSON) else {
            throw .usage("--raw and --json cannot be used together", command: "subscribe")
        }
        let wanted: Int? = try invocation.number("--count", in: 1...Int.max)
        let timeout: Duration? = try invocation.duration("--timeout")
        let newest: Int? = try invocation.number(
            "--newest",
            in: 1...MessageRequest.Source.newestLimit
        )
        let fields: [JSON.Member] =
            try invocation.channelFields() + [JSON.Member("acknowledge", true)]
            + (invocation.has("--local") ? [JSON.Member("local", true)] : [])
            + (invocation.has("--prefix") ? [JSON.Member("prefix", true)] : [])
            + (newest.map { [JSON.Member("newest", .count($0))] } ?? [])
        let client: ControlClient = try invocation.connect()
        // A write to a full pipe would not notice a held signal.
        Signals.release()
        let opened: Opened = try client.answer(
            to: client.send("messages.subscribe", fields),
            within: .seconds(30)
        ).decode()
        if let warning = opened.warning {
            Terminal.log("huddle: warning: \(warning) with --prefix")
        }
        Terminal.log("subscribed to '\(invocation.operands[0].printable)'")
        let deadline: Instant = timeout.map { SystemClock.now() + $0 } ?? .distantFuture
        var (output, count, total): ([UInt8], Int, Int) = ([], 0, 0)
        while total != wanted {
            if count == 0, SystemClock.now() >= deadline {
                guard total == 0 || wanted != nil else { break }
                throw timeoutFailure(after: total)
            }
            if !client.hasInput, !waitForInput(of: client, until: deadline) {
                return Signals.exitCode(SIGPIPE)
            }
            guard let event = try client.nextEvent(within: .zero) else { continue }
            if event.header.event == EventKind.message.rawValue {
                output += try format(event, invocation)
                (count, total) = (count + 1, total + 1)
            } else if event.header.event == EventKind.skipped.rawValue {
                let skipped: Skipped = try event.decode()
                Terminal.log(
                    "huddle: skipped \(skipped.count) \(skipped.count == 1 ? "message" : "messages")"
                )
            } else if event.header.event == EventKind.gap.rawValue {
                Terminal.log(
                    "huddle: warning: a publisher or this node was out of reach, and messages may be missing"
                )
            }
            if count > 0,
                total == wanted || output.count >= 64 << 10 || !client.hasInput
                    || event.header.error != nil
            {
                Terminal.write(exchange(&output, with: []))
                // The exit status reports a refused write, and its messages stay unconfirmed.
                guard Terminal.refusal.load(ordering: .relaxed) == 0 else { break }
                client.notify([
                    "op": "messages.ack", "subscription": .count(opened.subscription),
                    "count": .count(exchange(&count, with: 0)),
                ])
            }
            if let error = event.header.error { throw error }
        }
        return ExitCode.success
    }

    /// Waits for the node or the deadline; returns `false` as soon as nobody reads the output any more.
    private static func waitForInput(of client: ControlClient, until deadline: Instant) -> Bool {
        let now: Instant = SystemClock.now()
        let wait: Duration = max(min(deadline, now + .seconds(3600)) - now, .zero)
        return waitWhileOutputIsOpen(for: client.descriptor, within: wait)
    }

    private static func timeoutFailure(after count: Int) -> Failure {
        let received: String =
            count == 0 ? "no message" : count == 1 ? "only 1 message" : "only \(count) messages"
        return Failure(
            "timeOut",
            "\(received) arrived before the timeout",
            exit: ExitCode.unreachable
        )
    }

    private static func format(
        _ message: ControlReply,
        _ invocation: Invocation
    ) throws(Failure) -> [UInt8] {
        guard invocation.wantsJSON else {
            let payload: [UInt8] =
                Terminal.isScreen
                ? Array(String(decoding: message.payload, as: UTF8.self).printableLines.utf8)
                : message.payload
            guard !invocation.has("--raw") else { return payload }
            guard invocation.has("--prefix") else { return payload + [UInt8(ascii: "\n")] }
            let origin: Origin = try message.decode()
            return Array("\((origin.channel ?? "").printable)\t".utf8) + payload + [
                UInt8(ascii: "\n")
            ]
        }
        let origin: Origin = try message.decode()
        let text: String? = String(validating: message.payload, as: UTF8.self)
        let line: JSON = .record([
            "channel": origin.channel.map(JSON.string),
            "from": .string(origin.from),
            "fingerprint": .string(origin.fingerprint),
            "payload": .string(text ?? Data(message.payload).base64EncodedString()),
            "encoding": text == nil ? .some("base64") : .none,
        ])
        return Array((line.description + "\n").utf8)
    }
}
