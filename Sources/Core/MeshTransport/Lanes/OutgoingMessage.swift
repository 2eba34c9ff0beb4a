import MeshWire

/// A reliable message on its way out.
struct OutgoingMessage {
    enum State: UInt8 {
        case live, delivered
        /// Given up, before and after the peer has acknowledged that.
        case cancelled, skipped
    }

    /// The state of a message that is fragmented or was lost; most messages need none.
    final class Ranges {
        var (acknowledged, lost): (ByteRanges, ByteRanges) = (ByteRanges(), ByteRanges())
        /// An empty message has no range that could be lost.
        var isEmptyLost: Bool = false
    }

    /// What a queue's limit counts for a message besides its bytes.
    static let overhead: Int = 64

    let token: UInt64
    /// The size of the bytes and the trailer together.
    let byteCount: Int
    /// The bytes before this offset have left at least once.
    var sentOffset: Int = 0
    private var bytes: [UInt8]?
    private(set) var ranges: Ranges?
    private let trailer: ShortBytes
    let (isOrdered, acknowledgesAtOnce, reportsOutcome): (Bool, Bool, Bool)
    var state: State = .live
    /// Whether its channel lists it for retransmission.
    var isListed: Bool = false

    @inline(__always)
    init(token: UInt64, trailer: ShortBytes, bytes: consuming [UInt8], options: SendOptions) {
        (self.token, self.trailer, byteCount) = (token, trailer, trailer.count + bytes.count)
        self.bytes = consume bytes
        (isOrdered, acknowledgesAtOnce) = (options.isOrdered, options.acknowledgesAtOnce)
        reportsOutcome = options.reportsOutcome
    }

    @inline(__always) var cost: Int { byteCount + Self.overhead }
    @inline(__always) var isWhollySent: Bool { sentOffset == byteCount }
    @inline(__always) var hasLoss: Bool {
        ranges.map { $0.isEmptyLost || !$0.lost.isEmpty } ?? false
    }

    /// The bytes and the trailer of a live message.
    var payload: [UInt8] { trailer.count == 0 ? bytes ?? [] : (bytes ?? []) + trailer.bytes }

    /// Appends a MESSAGE frame with as much of `range` as fits, and returns that part, or `nil` if it is below `least`.
    ///
    /// It is `mutating` so that the message is not copied out of its queue.
    @inline(__always)
    mutating func write(
        _ range: Range<Int>,
        atLeast least: Int,
        under header: MessageHeader,
        into packet: PacketBuilder
    ) -> Range<Int>? {
        var (header, range): (MessageHeader, Range<Int>) = (header, range)
        header.isUnordered = !isOrdered
        if acknowledgesAtOnce { header.acknowledgesAtOnce = true }
        let mayFit: Bool =
            byteCount + 40 <= packet.room
            || header.byteCount(length: byteCount) + byteCount <= packet.room
        if range.count < byteCount || !mayFit {
            header.fragment = MessageHeader.Fragment(total: byteCount, offset: range.lowerBound)
            let payload: Int = packet.room - header.byteCount(length: range.count)
            guard payload >= min(range.count, least) else { return nil }
            range = range.prefix(payload)
        }
        header.encode(length: range.count, into: &packet.bytes)
        let end: Int = byteCount - trailer.count
        if range.lowerBound < end, let bytes {
            packet.bytes.append(contentsOf: bytes.raw.extracting(range.clamped(to: 0..<end)))
        }
        if range.upperBound > end {
            let part: Range<Int> = max(range.lowerBound - end, 0)..<range.upperBound - end
            trailer.withBytes { packet.bytes.append(contentsOf: $0.extracting(part)) }
        }
        return range
    }

    /// Records bytes that the peer has, and returns whether that completes a live message.
    @inline(__always)
    mutating func acknowledge(_ range: Range<Int>) -> Bool {
        guard state == .live else { return false }
        guard range.count < byteCount else { return true }
        let ranges: Ranges = ensureRanges()
        ranges.acknowledged.insert(range)
        ranges.lost.remove(range)
        return ranges.acknowledged.first == 0..<byteCount
    }

    mutating func markLost(_ range: Range<Int>) {
        let ranges: Ranges = ensureRanges()
        guard !range.isEmpty else { return ranges.isEmptyLost = true }
        ranges.lost.insert(range)
        ranges.lost.subtract(ranges.acknowledged)
    }

    /// Frees the bytes, none of which is sent again.
    @inline(__always)
    mutating func end(_ state: State) { (self.state, bytes, ranges) = (state, nil, nil) }

    private mutating func ensureRanges() -> Ranges {
        let known: Ranges = ranges ?? Ranges()
        ranges = known
        return known
    }
}
