import Huddle
import MeshWire

/// Says that a member has missed messages.
///
/// ```
/// age u32 · topic
/// ```
struct GapNotice: Equatable, Sendable {
    /// A session's ID followed by a channel's name; an empty one stands for every channel.
    struct Topic: Hashable, Sendable {
        static let all: Topic = Topic(bytes: [])

        let bytes: [UInt8]
    }

    /// A subscription may miss what is published this soon after its start, while its join is on the way.
    private static let startup: Duration = .seconds(3)

    let topic: Topic
    /// When the last missed message was sent, if the member may have had no subscriber then.
    var time: Instant?

    /// Whether a subscription that began at `start` has missed something.
    func concerns(_ selector: ChannelSelector, in session: SessionID, since start: Instant) -> Bool
    {
        let isSelected: Bool =
            topic.bytes.starts(with: session.bytes)
            && selector.matches(topic.bytes.dropFirst(SessionID.byteCount), mode: .reliable)
        return (topic == .all || isSelected) && time.map { $0 > start + Self.startup } != false
    }

    /// Clocks differ between nodes, so the time travels as an age in milliseconds; zero stands for none.
    func encoded(at now: Instant) -> [UInt8] {
        var writer: ByteWriter = ByteWriter()
        let age: Int64 = time.map { max((now - $0).wholeNanoseconds / 1_000_000, 1) } ?? 0
        writer.write(UInt32(clamping: age))
        writer.write(topic.bytes)
        return writer.bytes
    }
}

extension GapNotice {
    init?(decoding bytes: [UInt8], at now: Instant) {
        var reader: ByteReader = ByteReader(bytes.raw)
        guard let age = try? reader.read(UInt32.self) else { return nil }
        topic = Topic(bytes: bytes.suffix(reader.remaining))
        time = age == 0 ? nil : now - .milliseconds(age)
    }
}

extension GapNotice.Topic {
    init(_ session: SessionID, _ channel: String) { self.init(bytes: session.bytes + channel.utf8) }
}
