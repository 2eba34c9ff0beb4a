import MeshWire

/// A reliable message on its way out.
struct OutgoingMessage: Sendable {
    enum State: UInt8, Sendable {
        /// Sent or to be sent.
        case live
        /// The peer has all of it.
        case delivered
        /// Given up; the peer does not know yet.
        case cancelled
        /// Given up, and the peer knows.
        case skipped
    }

    let token: UInt64
    /// What stands before the bytes, which several recipients may share.
    private let head: [UInt8]
    private var bytes: [UInt8]
    let isOrdered: Bool
    let acknowledgesAtOnce: Bool
    let reportsOutcome: Bool
    var state = State.live
    /// The bytes before this offset left at least once.
    var sentOffset = 0
    var acknowledged = ByteRanges()
    var lost = ByteRanges()
    /// A message without bytes has no range that could be lost.
    var isEmptyLost = false
    var isListed = false
    /// Bytes at the time of sending, head included.
    let byteCount: Int

    /// What the queue's bound counts for a message: its bytes and what it costs to keep it.
    static let overhead = 64
    var cost: Int { byteCount + Self.overhead }
    var isWhollySent: Bool { sentOffset == byteCount }
    var hasLoss: Bool { isEmptyLost || !lost.isEmpty }

    init(token: UInt64, head: [UInt8], bytes: [UInt8], options: SendOptions) {
        self.token = token
        self.head = head
        self.bytes = bytes
        byteCount = head.count + bytes.count
        isOrdered = options.isOrdered
        acknowledgesAtOnce = options.acknowledgesAtOnce
        reportsOutcome = options.reportsOutcome
    }

    /// Appends a MESSAGE frame with as much of `range` as fits into `room` bytes, and answers with that part;
    /// `nil` if fewer than `least` bytes of it fit.
    ///
    /// `mutating`, so that it is not copied out of its queue.
    mutating func write(
        _ range: Range<Int>,
        atLeast least: Int,
        under header: MessageHeader,
        room: Int,
        into buffer: inout [UInt8]
    ) -> Range<Int>? {
        var (header, range) = (header, range)
        header.isUnordered = !isOrdered
        if acknowledgesAtOnce { header.acknowledgesAtOnce = true }
        if range.count < byteCount || header.byteCount(length: byteCount) + byteCount > room {
            header.fragment = MessageHeader.Fragment(total: byteCount, offset: range.lowerBound)
            let payload = room - header.byteCount(length: range.count)
            guard payload >= min(range.count, least) else { return nil }
            range = range.prefix(payload)
        }
        header.encode(length: range.count, into: &buffer)
        if range.lowerBound < head.count {
            buffer.append(contentsOf: head[range.clamped(to: head.indices)])
        }
        if range.upperBound > head.count {
            let start = max(range.lowerBound, head.count) - head.count
            buffer.append(contentsOf: bytes[start..<range.upperBound - head.count])
        }
        return range
    }

    /// The peer has `range`; answers whether that makes a live message whole.
    mutating func acknowledge(_ range: Range<Int>) -> Bool {
        guard state == .live else { return false }
        guard range.count < byteCount else { return true }
        acknowledged.insert(range)
        lost.remove(range)
        return acknowledged.first == 0..<byteCount
    }

    /// Frees the memory of what nobody sends any more.
    mutating func forgetBytes() { bytes = [] }

    /// Nothing of it is sent again; answers what its queue and its sender have to know.
    mutating func end(_ state: State) -> (token: UInt64, cost: Int, reportsOutcome: Bool) {
        self.state = state
        forgetBytes()
        if !lost.isEmpty { lost = ByteRanges() }
        if !acknowledged.isEmpty { acknowledged = ByteRanges() }
        isEmptyLost = false
        return (token, cost, reportsOutcome)
    }
}

/// A value of which the last one must arrive (`20-transport.md` §4).
struct LatestValue: Sendable {
    var token: UInt64
    var sequence: UInt64
    var bytes: [UInt8]
    var changed: Instant
    var fragmentCount: Int
    var fragmentBytes: Int
    /// A bit for each fragment the peer has.
    var acknowledged: UInt32 = 0
    /// Whether it stood still long enough, so that losses are repaired.
    var isSettled = false
    var reportsOutcome: Bool
    var isTimed = false

    var isWhole: Bool { acknowledged == UInt32(1) << UInt32(fragmentCount) - 1 }

    func bytes(of fragment: Int) -> ArraySlice<UInt8> {
        bytes[fragment * fragmentBytes..<min((fragment + 1) * fragmentBytes, bytes.count)]
    }
}

/// A channel of ours.
struct OutgoingChannel: NumberedChannel {
    let number: ChannelNumber
    let name: [UInt8]
    let trafficClass: TrafficClass
    /// Messages without a sequence yet, in order.
    var unsent = Queue<OutgoingMessage>()
    /// Messages with a sequence, from `base` on.
    var sent = Queue<OutgoingMessage>()
    var base: UInt64 = 0
    /// Sequences with something lost, to be sent before anything new.
    var resend = Queue<UInt64>()
    /// Bytes sent at least once, which the peer's limit counts.
    var sentBytes: UInt64 = 0
    var limit: UInt64
    /// What the channel's bound counts, ``unsent``; with ``sent`` it would be a fixed window.
    var queuedCost = 0
    var hasRefused = false
    var isReady = false
    var isClosing = false
    var isOpenAcknowledged = false
    var isCloseQueued = false
    var isCloseAcknowledged = false
    var fastSequences: [UInt64: UInt64] = [:]
    var latest: [UInt64: LatestValue] = [:]

    init(number: ChannelNumber, name: [UInt8], trafficClass: TrafficClass, limit: UInt64) {
        self.number = number
        self.name = name
        self.trafficClass = trafficClass
        self.limit = limit
    }

    var nextSequence: UInt64 { base + UInt64(sent.count) }

    /// The place of `sequence` in ``sent``, if it is still there.
    func place(of sequence: UInt64) -> Int? {
        guard sequence >= base, sequence - base < UInt64(sent.count) else { return nil }
        return Int(sequence - base)
    }

    /// Whether the last message with a sequence has bytes that never left.
    var hasPartial: Bool {
        mutating get {
            let last = sent.count - 1
            return sent[last]?.state == .live && sent[last]?.sentOffset != sent[last]?.byteCount
        }
    }

    /// Forgets messages at the front that are done.
    mutating func prune() {
        while let state = sent[0]?.state, state == .delivered || state == .skipped {
            sent.popFirst()
            base += 1
        }
    }
}

/// A channel in a table sorted by number.
protocol NumberedChannel: Sendable {
    var number: ChannelNumber { get }
}

/// Channels by number, in the order of their numbers.
typealias ChannelTable<Channel: NumberedChannel> = InPlaceArray<Channel>

extension InPlaceArray where Element: NumberedChannel {
    func index(of number: ChannelNumber) -> Int? {
        let index = partition(number)
        guard index < count else { return nil }
        return self[index].number == number ? index : nil
    }

    /// The first place whose number is at or above `number`.
    func partition(_ number: ChannelNumber) -> Int {
        var low = 0
        var high = count
        while low < high {
            let middle = (low + high) / 2
            if self[middle].number >= number { high = middle } else { low = middle + 1 }
        }
        return low
    }

    /// Adds a channel whose number is not in the table and returns its place.
    @discardableResult
    mutating func insert(_ channel: Element) -> Int {
        let index = partition(channel.number)
        insert(channel, at: index)
        return index
    }
}
