import MeshWire

/// Delivers the messages of the fast lane, and drops those that a newer one of their key has overtaken.
final class FastReceiver {
    /// The newest delivered sequence number of each recent key of a channel.
    private struct History: Sendable {
        private static let keyLimit: Int = 4096

        private(set) var newest: [UInt64: UInt64] = [:]
        private var keys: Queue<UInt64> = Queue()

        mutating func record(key: UInt64, sequence: UInt64) {
            guard newest.updateValue(sequence, forKey: key) == nil else { return }
            keys.append(key)
            if keys.count > Self.keyLimit, let oldest = keys.popFirst() { newest[oldest] = nil }
            assert(keys.count == newest.count)
        }
    }

    private var reassembly: FastReassembly = FastReassembly()
    private var histories: [ChannelNumber: History] = [:]
    /// The messages that overtook their channel's CHANNEL_OPEN.
    private var early: [ReceivedMessage] = []
    private(set) var counts: (received: UInt64, stale: UInt64) = (0, 0)

    var deadline: Instant? { reassembly.deadline }

    /// Whether a frame of a `latest` value can be kept until the value is delivered.
    func hasRoom(for header: FastHeader, bytes: Int, isEarly: Bool) -> Bool {
        (!isEarly || early.count < FastReassembly.countMaximum)
            && (header.fragment == nil || reassembly.hasRoom(for: header, bytes: bytes))
    }

    /// Takes a FAST frame; `name` is that of its channel, or `nil` until the channel is open.
    func receive(
        _ header: FastHeader,
        _ bytes: RawSpan,
        name: [UInt8]?,
        output: LaneOutput,
        now: Instant
    ) throws(ProtocolViolation) {
        let (channel, key): (ChannelNumber, UInt64) = (header.channel, header.key)
        guard header.sequence < UInt64.max - 1 << 32 else {
            throw .sequence(channel, header.sequence)
        }
        if key != 0, let newest = histories[channel]?.newest[key], header.sequence <= newest {
            counts.stale += 1
            return
        }
        let whole: [UInt8]? =
            if let fragment = header.fragment {
                reassembly.insert(header, fragment, bytes, now: now, dropped: &counts.stale)
            } else {
                bytes.copied
            }
        guard let whole else { return }
        if key != 0 {
            histories[channel, default: History()].record(key: key, sequence: header.sequence)
        }
        counts.stale += reassembly.removeSuperseded(by: header)
        let message = ReceivedMessage(
            bytes: whole,
            channel: channel,
            name: name ?? [],
            lane: .fast,
            key: key,
            sequence: header.sequence,
            isLatest: header.isLatest
        )
        guard name != nil else { return hold(message) }
        counts.received += 1
        output.deliver(message)
    }

    /// Delivers the messages that waited for a channel's name.
    func open(_ channel: ChannelNumber, name: [UInt8], output: LaneOutput) {
        for var message in early where message.channel == channel {
            message.name = name
            counts.received += 1
            output.deliver(message)
        }
        early.removeAll { $0.channel == channel }
    }

    func close(_ channel: ChannelNumber) {
        counts.stale += reassembly.removeAll(of: channel)
        histories[channel] = nil
    }

    func advance(to now: Instant) { counts.stale += reassembly.expire(now: now) }

    func removeAll() { (reassembly, histories, early) = (FastReassembly(), [:], []) }

    /// A `latest` value has been acknowledged, so only ordinary messages make room.
    private func hold(_ message: ReceivedMessage) {
        if early.count >= FastReassembly.countMaximum {
            counts.stale += 1
            guard let oldest = early.firstIndex(where: { !$0.isLatest }) else { return }
            early.remove(at: oldest)
        }
        early.append(message)
    }
}
