import MeshWire

/// What members tell each other about the roster, on the channel that they share with consensus.
enum RosterMessage {
    /// The lowest first byte of these messages; no message of consensus has one as high.
    static let firstType: UInt8 = 0xf0

    case update(RosterUpdate)
    /// Asks the receiver to leave the room for good.
    case dismissal
    /// The sender is in the room, and needs its invitation no more.
    ///
    /// An inviter cannot tell that from its view, which may list a guest that has given up.
    case arrival

    init?(decoding bytes: [UInt8]) {
        if bytes == Self.dismissal.encoded {
            self = .dismissal
        } else if bytes == Self.arrival.encoded {
            self = .arrival
        } else if bytes.first == Self.firstType,
            let update = try? RosterUpdate(decoding: bytes.raw.extracting(1...))
        {
            self = .update(update)
        } else {
            return nil
        }
    }

    var encoded: [UInt8] {
        switch self {
        case .update(let update): [Self.firstType] + update.encoded
        case .dismissal: [Self.firstType + 1]
        case .arrival: [Self.firstType + 2]
        }
    }
}
