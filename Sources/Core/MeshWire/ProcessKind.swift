/// What a process keeps when it ends, encoded in its incarnation so that every peer knows it.
///
/// The top byte is FF for a durable process, followed by 24 bits that name its store. It is FE for
/// a temporary member. All other bits are random.
package enum ProcessKind: Hashable, Sendable {
    /// Keeps its key, but not the room's state.
    case ephemeral
    /// Keeps nothing of the room, and cannot return to it; a program does not even keep its key.
    case temporary
    /// Keeps its promises and its log in the store with this 24-bit number.
    case durable(store: UInt32)

    package init(incarnation: UInt64) {
        switch incarnation >> 56 {
        case 0xff: self = .durable(store: UInt32(incarnation >> 32 & 0xff_ffff))
        case 0xfe: self = .temporary
        default: self = .ephemeral
        }
    }

    /// A durable process with a new store.
    package static func newStore(random: UInt64) -> ProcessKind {
        .durable(store: UInt32(random & 0xff_ffff))
    }

    package func incarnation(random: UInt64) -> UInt64 {
        switch self {
        case .ephemeral: random >> 57 == 0x7f ? random >> 1 : random
        case .temporary: 0xfe << 56 | random >> 8
        case .durable(let store): 0xff << 56 | UInt64(store) << 32 | random >> 32
        }
    }
}

extension ProcessID {
    package var kind: ProcessKind { ProcessKind(incarnation: incarnation) }
    package var isDurable: Bool { incarnation >> 56 == 0xff }

    /// Names the process in quorums; successive processes with one store share it, and so its vote.
    package var voter: UInt64 {
        isDurable ? nodeID.words.0 ^ nodeID.words.3 ^ (incarnation & ~0xffff_ffff) : tag
    }
}

extension NodeID {
    /// Returns whether a ``ProcessID/voter`` names one of this node's stores.
    package func owns(_ voter: UInt64) -> Bool {
        (voter ^ words.0 ^ words.3) & 0xff00_0000_ffff_ffff == 0xff << 56
    }
}
