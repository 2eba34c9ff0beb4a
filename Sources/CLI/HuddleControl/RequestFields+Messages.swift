import Huddle
import HuddleClient

// The fields of the message operations.
extension RequestFields {
    mutating func publish(_ payloads: [[UInt8]]) -> MessageRequest.Publish {
        var request: MessageRequest.Publish = .init(Publication(content(payloads), on: channel()))
        let levels: KeyValuePairs<String, SendConfirmation> = [
            "accepted": .accepted, "delivered": .delivered, "processed": .processed,
        ]
        let level: SendConfirmation? = value("confirm", "accepted, delivered or processed") {
            field in
            levels.first { $0.key == field.text }?.value
        }
        let mode: DeliveryMode = lane() ?? .reliable
        let key: UInt64 =
            value("key", "a whole number from 0 to 2^62 - 1") {
                $0.whole.flatMap {
                    (0...Int64(Publication.keyLimit)).contains($0) ? UInt64($0) : nil
                }
            } ?? 0
        let isLatest: Bool = flag("latest") ?? false
        if mode == .unreliable, level ?? .accepted != .accepted {
            fail(.request("the fast lane confirms nothing; omit 'confirm'"))
        }
        if key == 0 ? isLatest : mode != .unreliable || payloads.count > 1 {
            fail(
                .request("'key' needs the fast lane and a single message, and 'latest' needs 'key'")
            )
        }
        request.to = recipients()
        request.wantsReceipts = flag("receipts") == true
        request.session = text("session") ?? "room"
        request.confirmation = mode == .unreliable ? .accepted : level ?? .delivered
        request.publication.mode = mode
        request.publication.waitsUntilRead = level == .processed
        request.publication.key = key
        request.publication.isLatest = isLatest
        return request
    }

    mutating func post(_ payloads: [[UInt8]]) -> MessageRequest.Publish {
        var request: MessageRequest.Publish = .init(Publication(payloads, on: channel()))
        request.isPost = true
        request.to = recipients()
        request.session = text("session") ?? "room"
        request.publication.mode = lane() ?? .reliable
        request.publication.isAwaited = flag("awaited") == true
        request.confirmation = request.publication.mode == .unreliable ? .accepted : .delivered
        return request
    }

    mutating func call(_ payloads: [[UInt8]]) -> MessageRequest.Publish {
        var request: MessageRequest.Publish = .init(Publication(single(payloads), on: channel()))
        request.to = recipients()
        request.session = text("session") ?? "room"
        request.replyTimeout = .milliseconds(number("timeoutMilliseconds") ?? 30_000)
        return request
    }

    mutating func reply(_ payloads: [[UInt8]]) -> MessageRequest.Publish {
        var request: MessageRequest.Publish = .init(
            Publication(single(payloads), on: MessageRequest.replyChannel)
        )
        request.to = [required("fingerprint")]
        request.publication.call = UInt64(count("call"))
        request.confirmation = .accepted
        return request
    }

    mutating func source() -> MessageRequest.Source {
        let limit: Int = MessageRequest.Source.newestLimit
        var source: MessageRequest.Source = MessageRequest.Source(
            session: text("session") ?? "room",
            selector: ChannelSelector(channel(), isPrefix: flag("prefix") == true, mode: lane()),
            acknowledges: flag("acknowledge") == true,
            isLocal: flag("local") == true,
            newest: value("newest", "a whole number from 1 to \(limit)") {
                $0.whole.flatMap { (1...Int64(limit)).contains($0) ? Int($0) : nil }
            }
        )
        source.isBatched = flag("batch") == true
        return source
    }

    private mutating func content(_ payloads: [[UInt8]]) -> [[UInt8]] {
        let text: String? = text("text")
        _ = any("length")
        if (text == nil) == payloads.isEmpty {
            fail(.request("'\(operation)' requires either 'text' or 'length'"))
        }
        return text.map { [Array($0.utf8)] } ?? payloads
    }

    private mutating func single(_ payloads: [[UInt8]]) -> [[UInt8]] {
        if payloads.count > 1 { fail(.request("'\(operation)' takes one message")) }
        return content(payloads)
    }

    private mutating func recipients() -> [String]? {
        value("to", "an array of 1 to 64 strings") { field in
            let names: [String] = field.elements?.compactMap(\.text) ?? []
            return names.count == field.elements?.count && (1...64).contains(names.count)
                ? names : nil
        }
    }

    mutating func channel() -> String {
        let name: String = required("channel")
        let limit: Int = Publication.channelLimit
        if name.utf8.count > limit || Publication.isInternal(name) {
            let message: String =
                "a channel's name has at most \(limit) bytes, and does not begin with 'huddle.'"
            fail(ControlFailure("badChannel", message, exit: 2))
        }
        return name
    }

    mutating func lane() -> DeliveryMode? {
        value("lane", "reliable or fast") {
            $0.text == "fast" ? .unreliable : $0.text == "reliable" ? .reliable : nil
        }
    }
}
