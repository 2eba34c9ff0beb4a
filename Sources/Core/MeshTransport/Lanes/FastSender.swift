import MeshWire

/// Identifies one fragment of one `latest` value of a key.
struct LatestFragment: Hashable, Sendable {
    let sequence: UInt64
    let index: UInt8
}

/// Sends the messages of the fast lane: once, newest first when not all fit, and never begun late.
///
/// A message that has begun is finished, because its first fragments are useless without the rest.
///
/// A `latest` value is also kept. When its key has been still for a while, its unacknowledged
/// fragments are repeated until the peer has them.
final class FastSender {
    /// A message in fragments that every path carries, because they may be sent again later.
    private struct Message: Sendable {
        /// A FAST header takes at most 32 bytes.
        static let fragmentBytes: Int = PacketBuilder.floorBytes - 32

        let header: FastHeader
        let bytes: [UInt8]

        var fragmentCount: Int { max(1, (bytes.count - 1) / Self.fragmentBytes + 1) }

        /// Writes a fragment, and returns whether it fit.
        func write(_ index: Int, isRepeat: Bool, into packet: PacketBuilder) -> Bool {
            let start: Int = index * Self.fragmentBytes
            let length: Int = min(Self.fragmentBytes, bytes.count - start)
            var header: FastHeader = header
            if isRepeat { header.acknowledgesAtOnce = false }
            if fragmentCount > 1 {
                header.fragment = .init(index: UInt8(index), count: UInt8(fragmentCount))
            }
            guard header.byteCount(length: length) + length <= packet.room else { return false }
            header.encode(length: length, into: &packet.bytes)
            packet.bytes.append(contentsOf: bytes.raw.extracting(start..<start + length))
            packet.noteMessage()
            if header.isLatest { packet.frames.append(.urgent(urgentFrame(index))) }
            return true
        }

        func urgentFrame(_ index: Int) -> UrgentFrame {
            let fragment = LatestFragment(sequence: header.sequence, index: UInt8(index))
            return .latest(header.channel, key: header.key, fragment)
        }
    }

    private struct Pending: Sendable {
        let message: Message
        let token: UInt64
        var expires: Instant
        var nextFragment: Int = 0
    }

    private struct Latest: Sendable {
        let message: Message
        let settlesAt: Instant
        /// One bit for each fragment that the peer has.
        var acknowledged: UInt32 = 0
        /// Whether lost fragments are repeated.
        var isSettled: Bool = false
        var hasTimer: Bool = true

        func lacks(_ fragment: Int) -> Bool { acknowledged >> fragment & 1 == 0 }
    }

    static let messageLimit: Int = Message.fragmentBytes * Limits.fastFragments

    /// A message that has begun is given up only if the link carries nothing for this long.
    private static let fragmentWait: Duration = .seconds(1)
    private static let countLimit: Int = 256
    private static let byteLimit: Int = 1 << 20

    private let (wait, stillness, latestInterval): (Duration, Duration, Duration)
    private var pending: InPlaceArray<Pending> = []
    private var pendingBytes: Int = 0
    /// The pending messages that have several fragments.
    private var fragmentedCount: Int = 0
    /// The next sequence number, by channel and key.
    private var sequences: [ChannelNumber: [UInt64: UInt64]] = [:]
    private var latest: [ChannelNumber: [UInt64: Latest]] = [:]
    private var timers: Queue<(due: Instant, channel: ChannelNumber, key: UInt64)> = Queue()
    /// When the next packet with `latest` values may leave.
    private var latestGate: Instant = Instant(nanoseconds: .min)
    private(set) var counts: (sent: UInt64, dropped: UInt64) = (0, 0)

    /// Whether no timer is running.
    var isIdle: Bool { pending.isEmpty && timers.isEmpty }

    init(configuration: TransportConfiguration) {
        wait = configuration.fastWaitMaximum
        (stillness, latestInterval) = (configuration.latestStillness, configuration.latestInterval)
    }

    var isEmpty: Bool { pending.isEmpty }

    /// Whether the peer lacks a `latest` value of the channel.
    func hasLatest(on channel: ChannelNumber) -> Bool { latest[channel] != nil }

    func send(
        _ bytes: [UInt8],
        as token: SendToken,
        options: SendOptions,
        now: Instant
    ) throws(SendError) {
        let limit: Int = Self.messageLimit
        guard bytes.count <= limit else { throw .tooLarge(size: bytes.count, limit: limit) }
        let (channel, key): (ChannelNumber, UInt64) = (token.channel, options.key)
        let sequence: UInt64 = sequences[channel]?[key] ?? 0
        sequences[channel, default: [:]][key] = sequence + 1
        let header = FastHeader(
            channel: channel,
            key: key,
            sequence: sequence,
            acknowledgesAtOnce: options.acknowledgesAtOnce,
            isLatest: options.isLatest && key != 0
        )
        let message = Message(header: header, bytes: bytes)
        if key != 0, let older = pending.firstIndex(where: { isSuperseded($0, by: header) }) {
            drop(at: older)
        }
        if header.isLatest {
            if latest[channel]?[key]?.hasTimer != true {
                timers.append((now + stillness, channel, key))
            }
            latest[channel, default: [:]][key] = Latest(
                message: message,
                settlesAt: now + stillness
            )
        }
        let expires: Instant = min(now + wait, options.expires ?? .distantFuture)
        pending.append(Pending(message: message, token: token.number, expires: expires))
        pendingBytes += bytes.count
        if message.fragmentCount > 1 { fragmentedCount += 1 }
        while pending.count > Self.countLimit || pendingBytes > Self.byteLimit {
            drop(at: pending[0].nextFragment > 0 ? 1 : 0)
        }
    }

    /// Drops a message that has not left, and returns whether there was one.
    func cancel(_ token: SendToken) -> Bool {
        guard let index = pending.firstIndex(where: { $0.token == token.number }) else {
            return false
        }
        drop(at: index)
        return true
    }

    /// Drops a channel's waiting messages, and repeats its `latest` values without further delay.
    func close(_ channel: ChannelNumber, frames: ControlFrames) {
        for index in pending.indices.reversed()
        where pending[index].message.header.channel == channel {
            drop(at: index)
        }
        sequences[channel] = nil
        for key in latest[channel]?.keys.sorted() ?? [] { settle(channel, key, frames: frames) }
    }

    func removeAll() {
        pending.removeAll()
        timers.removeAll()
        (pendingBytes, fragmentedCount, sequences, latest) = (0, 0, [:], [:])
    }

    // MARK: Packets

    func write(into packet: PacketBuilder, now: Instant) {
        var hasLatest: Bool = false
        while let index = next(room: packet.room, allowsLatest: hasLatest || latestGate <= now),
            pending[index].message.write(pending[index].nextFragment, isRepeat: false, into: packet)
        {
            hasLatest = hasLatest || pending[index].message.header.isLatest
            pending[index].nextFragment += 1
            pending[index].expires = now + Self.fragmentWait
            guard pending[index].nextFragment == pending[index].message.fragmentCount else {
                continue
            }
            counts.sent += 1
            remove(at: index)
        }
        if hasLatest { latestGate = now + latestInterval }
    }

    /// Repeats a fragment unless its value is outdated; returns `false` if it did not fit.
    func write(
        _ fragment: LatestFragment,
        channel: ChannelNumber,
        key: UInt64,
        into packet: PacketBuilder
    ) -> Bool {
        value(of: fragment, channel, key)?.message
            .write(Int(fragment.index), isRepeat: true, into: packet) ?? true
    }

    func needsRepeat(_ fragment: LatestFragment, channel: ChannelNumber, key: UInt64) -> Bool {
        value(of: fragment, channel, key).map { $0.isSettled && $0.lacks(Int(fragment.index)) }
            ?? false
    }

    /// Returns whether the peer now has the whole value.
    func didAcknowledge(
        _ fragment: LatestFragment,
        channel: ChannelNumber,
        key: UInt64
    ) -> Bool {
        guard var value = value(of: fragment, channel, key) else { return false }
        value.acknowledged |= 1 << fragment.index
        let isWhole: Bool = value.acknowledged.nonzeroBitCount == value.message.fragmentCount
        latest[channel]?[key] = isWhole ? nil : value
        if latest[channel]?.isEmpty == true { latest[channel] = nil }
        return isWhole
    }

    // MARK: Timers

    func deadline(now: Instant) -> Instant? {
        var next: Instant? = timers.first?.due
        for index in pending.indices {
            next = earliest(next, pending[index].expires)
            if pending[index].message.header.isLatest, latestGate > now {
                next = earliest(next, latestGate)
            }
        }
        return next
    }

    func advance(frames: ControlFrames, now: Instant) {
        for index in pending.indices.reversed() where pending[index].expires <= now {
            drop(at: index)
        }
        while let (due, channel, key) = timers.first, due <= now {
            timers.popFirst()
            guard let settlesAt = latest[channel]?[key]?.settlesAt else { continue }
            if settlesAt > now {
                timers.append((settlesAt, channel, key))
            } else {
                latest[channel]?[key]?.hasTimer = false
                settle(channel, key, frames: frames)
            }
        }
    }

    private func settle(
        _ channel: ChannelNumber,
        _ key: UInt64,
        frames: ControlFrames
    ) {
        guard let value = latest[channel]?[key], !value.isSettled else { return }
        latest[channel]?[key]?.isSettled = true
        for index in 0..<value.message.fragmentCount where value.lacks(index) {
            frames.enqueue(value.message.urgentFrame(index))
        }
    }

    private func value(
        of fragment: LatestFragment,
        _ channel: ChannelNumber,
        _ key: UInt64
    ) -> Latest? {
        latest[channel]?[key].flatMap { $0.message.header.sequence == fragment.sequence ? $0 : nil }
    }

    private func isSuperseded(_ old: Pending, by header: FastHeader) -> Bool {
        old.nextFragment == 0 && old.message.header.channel == header.channel
            && old.message.header.key == header.key
    }

    /// Chooses a message that has begun, or else the oldest if all fit, or else the newest.
    private func next(room: Int, allowsLatest: Bool) -> Int? {
        if fragmentedCount > 0, let index = pending.firstIndex(where: { $0.nextFragment > 0 }) {
            return index
        }
        func isAllowed(_ entry: Pending) -> Bool { allowsLatest || !entry.message.header.isLatest }
        return pendingBytes + 40 * pending.count <= room
            ? pending.firstIndex(where: isAllowed) : pending.lastIndex(where: isAllowed)
    }

    private func drop(at index: Int) {
        counts.dropped += 1
        remove(at: index)
    }

    private func remove(at index: Int) {
        let message: Message = pending.remove(at: index).message
        pendingBytes -= message.bytes.count
        if message.fragmentCount > 1 { fragmentedCount -= 1 }
        assert(pendingBytes >= 0 && (0...pending.count).contains(fragmentedCount))
    }
}
