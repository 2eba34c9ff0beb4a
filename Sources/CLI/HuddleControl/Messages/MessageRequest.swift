import Huddle

/// A request that sends or receives whole messages.
///
/// These are the socket's most frequent requests, so they are read without `Codable`.
enum MessageRequest: Sendable {
    struct Publish: Sendable {
        var publication: Publication
        let session: String
        /// Names or fingerprints; `nil` selects everybody.
        let to: [String]?
        let confirmation: Confirmation
    }

    struct Source: Sendable {
        let (session, channel): (String, String)
        let mode: DeliveryMode
        /// Whether the client confirms its messages, rather than the socket by taking them.
        let acknowledges: Bool
    }

    enum Subscription: Sendable {
        case open(Source)
        case acknowledge(Int, count: Int)
        case close(Int)
    }

    case publish(Publish)
    case subscription(Subscription)

    /// The most messages in one request.
    static let batchLimit: Int = 4096

    /// Returns `nil` for a request of another kind.
    init?(_ json: JSON, payloads: [[UInt8]]) throws(ControlFailure) {
        let fields: RequestFields = RequestFields(json: json)
        switch fields.operation {
        case "messages.publish": self = try .publish(Self.publish(fields, payloads: payloads))
        case "messages.subscribe":
            let mode: DeliveryMode = try fields.mode()
            let acknowledges: Bool =
                try fields.optional("acknowledge", "true or false", \.flag) == true
            let source: Source = try Source(
                session: fields.session(),
                channel: fields.channel(),
                mode: mode,
                acknowledges: acknowledges && mode == .reliable
            )
            self = .subscription(.open(source))
        case "messages.ack":
            self = try .subscription(
                .acknowledge(fields.count("subscription"), count: fields.count("count"))
            )
        case "messages.unsubscribe": self = try .subscription(.close(fields.count("subscription")))
        default: return nil
        }
    }

    /// Returns the sizes of the payloads that follow a request, even if it is otherwise invalid.
    static func lengths(in json: JSON) throws(ControlFailure) -> [Int] {
        guard let field = json["length"], !Request.isOperation(json["op"]?.text ?? "") else {
            return []
        }
        let items: [JSON] = field.elements ?? [field]
        let lengths: [Int] = items.compactMap(\.whole).filter { $0 >= 0 }.map { Int($0) }
        guard lengths.count == items.count, lengths.count <= batchLimit else {
            throw .request(
                "'length' must be a number of bytes, or an array of up to \(batchLimit) of them"
            )
        }
        let limit: Int = Publication.byteLimit
        guard lengths.reduce(0, { $0 + min($1, limit + 1) }) <= limit else {
            throw ControlFailure(
                "tooLarge",
                "a request may carry at most \(limit) bytes of messages",
                exit: 2
            )
        }
        return lengths
    }

    private static func publish(
        _ fields: RequestFields,
        payloads: [[UInt8]]
    ) throws(ControlFailure) -> Publish {
        let text: String? = try fields.optional("text", "a string", \.text)
        guard (text == nil) != payloads.isEmpty else {
            throw .request("'messages.publish' requires either 'text' or 'length'")
        }
        var publication: Publication = Publication(
            text.map { [Array($0.utf8)] } ?? payloads,
            on: try fields.channel()
        )
        let levels: KeyValuePairs<String, Confirmation> = [
            "accepted": .accepted, "delivered": .delivered, "processed": .processed,
        ]
        let confirmation: Confirmation? = try fields.optional(
            "confirm",
            "accepted, delivered or processed"
        ) { value in
            levels.first { $0.key == value.text }?.value
        }
        (publication.mode, publication.waitsUntilRead) = (
            try fields.mode(), confirmation == .processed
        )
        publication.key =
            try fields.optional("key", "a whole number") { $0.whole.flatMap(UInt64.init(exactly:)) }
            ?? 0
        publication.isLatest = try fields.optional("latest", "true or false", \.flag) ?? false
        if publication.mode == .unreliable, confirmation ?? .accepted != .accepted {
            throw .request("the fast lane confirms nothing; omit 'confirm'")
        }
        guard publication.key == 0 || publication.mode == .unreliable && payloads.count <= 1,
            publication.key != 0 || !publication.isLatest
        else {
            throw .request(
                "'key' needs the fast lane and a single message, and 'latest' needs 'key'"
            )
        }
        let to: [String]? = try fields.optional("to", "an array of 1 to 64 strings") { value in
            let names: [String] = value.elements?.compactMap(\.text) ?? []
            return names.count == value.elements?.count && (1...64).contains(names.count)
                ? names : nil
        }
        return Publish(
            publication: publication,
            session: try fields.session(),
            to: to,
            confirmation: publication.mode == .unreliable ? .accepted : confirmation ?? .delivered
        )
    }
}

/// The members of a request, read with errors that name them.
private struct RequestFields {
    let json: JSON

    var operation: String { json["op"]?.text ?? "" }

    func optional<Value>(
        _ key: String,
        _ expected: String,
        _ read: (JSON) -> Value?
    ) throws(ControlFailure) -> Value? {
        guard let field = json[key], field != .null else { return nil }
        guard let value = read(field) else {
            throw .request("'\(key)' of '\(operation)' must be \(expected)")
        }
        return value
    }

    func count(_ key: String) throws(ControlFailure) -> Int {
        guard
            let value = try optional(
                key,
                "a whole number",
                { $0.whole.flatMap { $0 < 0 ? nil : Int($0) } }
            )
        else { throw .request("'\(operation)' requires '\(key)'") }
        return value
    }

    func session() throws(ControlFailure) -> String {
        try optional("session", "a string", \.text) ?? "room"
    }

    func channel() throws(ControlFailure) -> String {
        guard let name = try optional("channel", "a string", \.text) else {
            throw .request("'\(operation)' requires 'channel'")
        }
        guard name.utf8.count <= Publication.channelLimit, !name.hasPrefix("huddle.") else {
            throw ControlFailure(
                "badChannel",
                "a channel's name has at most \(Publication.channelLimit) bytes, and does not begin with 'huddle.'",
                exit: 2
            )
        }
        return name
    }

    func mode() throws(ControlFailure) -> DeliveryMode {
        try optional("lane", "reliable or fast") {
            $0.text == "fast" ? .unreliable : $0.text == "reliable" ? .reliable : nil
        }
            ?? .reliable
    }
}
