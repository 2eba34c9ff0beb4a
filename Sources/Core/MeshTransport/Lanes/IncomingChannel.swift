import MeshWire

/// What is known of a sequence at or above the next expected one.
struct IncomingSlot: Sendable {
    enum State: UInt8, Sendable {
        /// Fragments are missing.
        case partial
        /// All there; it waits for its turn.
        case whole
        /// Delivered out of order, or given up by the sender.
        case done
    }

    /// A sequence number that needs no more bytes.
    static var done: IncomingSlot { IncomingSlot(state: .done, message: Reassembly(total: 0)) }

    var state = State.partial
    var message: Reassembly

    /// What came of a fragment.
    enum News {
        /// The message needs no bytes any more.
        case nothing
        /// Its highest offset rose by so much; with its bytes if it is whole now.
        case grew(by: Int, whole: [UInt8]?)
        /// Earlier fragments told another size.
        case contradiction
        /// It is in more pieces than any sender makes.
        case tooManyPieces
    }

    /// Takes a fragment of a message of `total` bytes.
    mutating func take(_ bytes: RawSpan, at offset: Int, of total: Int) -> News {
        guard state == .partial else { return .nothing }
        guard message.total == total else { return .contradiction }
        let highest = message.highest
        guard message.insert(bytes, at: offset) else { return .tooManyPieces }
        if message.isWhole { state = .whole }
        return .grew(by: message.highest - highest, whole: state == .whole ? message.bytes : nil)
    }
}

/// A channel of the peer.
final class IncomingChannel: NumberedChannel {
    /// How far a sequence may stand ahead of the next one.
    static let aheadMaximum: UInt64 = 16_384

    let number: ChannelNumber
    var name: [UInt8] = []
    var isOpen: Bool
    /// The sequence to deliver next.
    var next: UInt64
    var slots: SlotTable = SlotTable()
    /// Whole unordered messages that wait for the channel's name.
    var early: [UInt64] = []
    /// No sequence at or above this one comes.
    var final: UInt64?
    var window: ReceiveWindow

    init(number: ChannelNumber, isOpen: Bool, next: UInt64, window: ReceiveWindow) {
        (self.number, self.isOpen, self.next, self.window) = (number, isOpen, next, window)
    }
}
