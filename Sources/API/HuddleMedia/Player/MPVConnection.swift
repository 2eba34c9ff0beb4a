import Huddle
package import HuddleClient
package import MeshWire

/// One end of mpv's JSON IPC: bytes in, replies and events out; commands in, bytes out.
///
/// Each line is a JSON object (`mpv(1)`, "JSON IPC"). A reply bears the number of its request, and events that
/// mpv had queued before it come first: everything is handed out in its order. Three things are put right here
/// (`50-journal-and-playback.md` B7): file names and tags may hold bytes that are no UTF-8, which are replaced;
/// a line above ``lineBytes`` is skipped; and what we set comes back as a change, which is kept from the caller.
package struct MPVConnection: Sendable {
    /// What mpv says.
    package enum Message: Hashable, Sendable {
        /// The answer to a request: what it asked for, `null` if nothing.
        case reply(Int64, JSON)
        /// mpv refused a request, in its own words.
        case refusal(Int64, String)
        /// An observed property has another value, by nobody's request; `null` while it has none.
        case change(String, JSON)
        /// Something happened; the whole object, in which `event` is its name.
        case event(String, JSON)
    }

    /// A value that we set and that will come back.
    private struct Echo {
        var property: String
        var value: JSON
        var until: Instant
    }

    /// The longest line that is read; a playlist's or a track list's may be long, and nobody asks for those.
    package static let lineBytes = 1 << 20
    /// How long after a request its own change may still come.
    private static let echoTime = Duration.seconds(1)

    /// Lines that were no JSON, or too long.
    package private(set) var skipped = 0

    private var input: [UInt8] = []
    private var isSkipping = false
    private var lastRequest: Int64 = 0
    private var echoes: [Echo] = []
    /// The last value of each property that mpv told of or was told.
    private var known: [String: JSON] = [:]

    package init() {}

    // MARK: To mpv

    /// A command and its arguments as a line to be sent, and the number that its reply will bear.
    package mutating func request(_ command: JSON) -> (number: Int64, line: [UInt8]) {
        lastRequest += 1
        let request: JSON = ["command": command, "request_id": .integer(lastRequest)]
        return (lastRequest, Array(request.description.utf8))
    }

    /// Sets an observed property; the change that this causes is not handed out.
    package mutating func set(
        _ property: String,
        to value: JSON,
        now: Instant
    ) -> (number: Int64, line: [UInt8]) {
        echoes.removeAll { $0.until < now }
        // mpv tells of changes, so what is so already does not come back.
        if !Self.isSame(known[property] ?? .null, value) {
            echoes.append(Echo(property: property, value: value, until: now + Self.echoTime))
        }
        known[property] = value
        return request(["set_property", .string(property), value])
    }

    // MARK: From mpv

    /// Takes bytes as they come, in pieces of any size, and hands out what is whole by now.
    package mutating func receive(_ bytes: [UInt8], now: Instant) -> [Message] {
        var messages: [Message] = []
        var rest = bytes[...]
        while let end = rest.firstIndex(of: UInt8(ascii: "\n")) {
            take(rest[..<end])
            rest = rest[(end + 1)...]
            if isSkipping {
                isSkipping = false
                skipped += 1
            } else if !input.isEmpty {
                if let message = message(Self.read(input), now) { messages.append(message) }
            }
            input.removeAll(keepingCapacity: input.capacity < 1 << 16)
        }
        take(rest)
        return messages
    }

    private mutating func take(_ part: ArraySlice<UInt8>) {
        guard !isSkipping else { return }
        guard input.count + part.count <= Self.lineBytes else {
            isSkipping = true
            input = []
            return
        }
        input.append(contentsOf: part)
    }

    private mutating func message(_ line: JSON?, _ now: Instant) -> Message? {
        guard let line else {
            skipped += 1
            return nil
        }
        guard let event = line["event"]?.text else {
            guard let number = line["request_id"]?.whole else { return nil }
            let error = line["error"]?.text ?? ""
            return error == "success"
                ? .reply(number, line["data"] ?? .null) : .refusal(number, error)
        }
        guard event == "property-change" else { return .event(event, line) }
        guard let property = line["name"]?.text else { return nil }
        let value = line["data"] ?? .null
        return isEcho(of: property, value, now) ? nil : .change(property, value)
    }

    /// Whether we set this ourselves; changes that it overtook were never told, so they are forgotten.
    private mutating func isEcho(of property: String, _ value: JSON, _ now: Instant) -> Bool {
        echoes.removeAll { $0.until < now }
        let index = echoes.firstIndex { $0.property == property && Self.isSame($0.value, value) }
        guard let index else {
            known[property] = value
            return false
        }
        let passed = echoes[...index].filter { $0.property != property }
        echoes.replaceSubrange(...index, with: passed)
        return true
    }

    /// mpv writes numbers with six decimals.
    private static func isSame(_ left: JSON, _ right: JSON) -> Bool {
        guard let first = left.double, let second = right.double else { return left == right }
        return abs(first - second) < 1e-5
    }

    /// The JSON of a line, in which what is no text was replaced.
    private static func read(_ line: [UInt8]) -> JSON? {
        let text = String(decoding: line, as: UTF8.self)
        // What is not JSON at all is counted by the caller.
        if let value = try? JSON(parsing: Array(text.utf8)) { return value }
        // Half a surrogate pair stands for a byte that is no UTF-8, and is no text itself.
        let whole = text.replacing(/\\u[dD][89a-fA-F][0-9a-fA-F]{2}/, with: "\\ufffd")
        return whole == text ? nil : try? JSON(parsing: Array(whole.utf8))
    }
}
