import MeshWire

/// A frame whose acknowledgment or loss has an effect.
enum SentFrame: Hashable, Sendable {
    case message(ChannelNumber, sequence: UInt64, Range<Int>)
    /// A redundant copy of a message. Its loss is ignored.
    case copy(ChannelNumber, sequence: UInt64, Range<Int>)
    case urgent(UrgentFrame)
    /// An ACK frame, with the largest packet number that it covers.
    case acknowledgment(largest: UInt64)
}

/// Assembles the plaintext of one packet at a time.
final class PacketBuilder {
    /// The bytes of frames that every path carries.
    static var floorBytes: Int { Limits.datagramFloorBytes - Limits.sealOverheadBytes }
    /// A smaller fragment waits for a packet with more room.
    static let fragmentMinimum: Int = 128

    var bytes: ByteCursor = ByteCursor()
    /// The frames whose acknowledgment or loss is to be reported.
    var frames: Ring<SentFrame> = Ring()
    var isBackground: Bool = false
    /// The size of the whole packet, if ``bytes`` holds only its last piece.
    var splitCount: Int?
    private(set) var capacity: Int = 0
    private(set) var isAckEliciting: Bool = false
    /// Whether the packet is worth sending even if no acknowledgment is due.
    private(set) var hasContent: Bool = false
    private(set) var isPathProbe: Bool = false
    private var needsPadding: Bool = true
    private var scratch: [UInt8] = []

    var count: Int { bytes.count }
    var room: Int { capacity - count }

    func begin(capacity: Int) {
        bytes.reset(capacity: capacity)
        while !frames.isEmpty { frames.dropFirst() }
        self.capacity = capacity
        (isAckEliciting, hasContent, needsPadding) = (false, false, true)
        (isBackground, isPathProbe, splitCount) = (false, false, nil)
    }

    /// Appends a frame, and returns whether it fit.
    func append(_ frame: Frame) -> Bool {
        var encoded: [UInt8] = exchange(&scratch, with: [])
        defer { scratch = encoded }
        encoded.removeAll(keepingCapacity: true)
        frame.encode(into: &encoded)
        guard encoded.count <= room else { return false }
        bytes.append(contentsOf: encoded.raw)
        (hasContent, isAckEliciting) = (true, isAckEliciting || frame.elicitsAcknowledgment)
        return true
    }

    /// Fills the packet with a PING and padding, up to this size.
    func makePathProbe(capacity: Int) {
        assert(count == 0)
        begin(capacity: capacity)
        bytes.append(Frame.Kind.ping)
        bytes.appendZeros(room)
        isPathProbe = true
        noteMessage()
    }

    /// Records a MESSAGE or FAST frame that was written to ``bytes``.
    func noteMessage() { (needsPadding, isAckEliciting, hasContent) = (false, true, true) }

    /// Rounds a packet without messages up to 16 bytes, so that its size tells less about its frames.
    func pad() {
        if needsPadding { bytes.appendZeros(min(-count & 15, room)) }
    }
}
