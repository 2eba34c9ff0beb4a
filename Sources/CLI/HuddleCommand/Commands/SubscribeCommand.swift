import Foundation
import Huddle
import HuddleConsole
import HuddleControl
import Synchronization

/// `huddle subscribe`: prints the messages of a channel, and confirms each once it is written.
enum SubscribeCommand {
    private struct Opened: Decodable { let subscription: Int }

    private struct Origin: Decodable {
        let from: String
        let fingerprint: String
    }

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        guard !(invocation.has("--raw") && invocation.wantsJSON) else {
            throw .usage("--raw and --json cannot be used together", command: "subscribe")
        }
        var remaining: Int = try invocation.number("--count", in: 1...Int.max) ?? .max
        let fields: [JSON.Member] =
            try invocation.channelFields() + [JSON.Member("acknowledge", true)]
        let client: ControlClient = try invocation.connect()
        // A write to a full pipe would not notice a held signal.
        Signals.release()
        let opened: Opened = try client.answer(
            to: client.send("messages.subscribe", fields),
            within: .seconds(30)
        ).decode()
        Terminal.log("subscribed to '\(invocation.operands[0].printable)'")
        var (output, count): ([UInt8], Int) = ([], 0)
        while remaining > 0 {
            guard let event = try client.nextEvent(within: .seconds(3600)) else { continue }
            if event.header.event == EventKind.message.rawValue {
                output += try format(event, invocation)
                (count, remaining) = (count + 1, remaining - 1)
            } else if event.header.event == EventKind.gap.rawValue {
                Terminal.log(
                    "huddle: warning: a publisher or this node was out of reach, and messages may be missing"
                )
            }
            if count > 0,
                remaining == 0 || output.count >= 64 << 10 || !client.hasInput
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

    private static func format(
        _ message: ControlReply,
        _ invocation: Invocation
    ) throws(Failure) -> [UInt8] {
        guard invocation.wantsJSON else {
            let payload: [UInt8] =
                Terminal.isScreen
                ? Array(String(decoding: message.payload, as: UTF8.self).printableLines.utf8)
                : message.payload
            return invocation.has("--raw") ? payload : payload + [UInt8(ascii: "\n")]
        }
        let origin: Origin = try message.decode()
        let text: String? = String(validating: message.payload, as: UTF8.self)
        let line: JSON = .record([
            "from": .string(origin.from),
            "fingerprint": .string(origin.fingerprint),
            "payload": .string(text ?? Data(message.payload).base64EncodedString()),
            "encoding": text == nil ? .some("base64") : .none,
        ])
        return Array((line.description + "\n").utf8)
    }
}
