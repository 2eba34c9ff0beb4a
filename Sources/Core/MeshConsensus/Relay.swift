import MeshWire

extension Message {
    /// A message that goes through a member which reaches both, because the direct way is broken.
    ///
    /// The origin signs what the helper can neither change nor forge nor send a second time; that
    /// nobody else reads it is the business of both connections, and the helper, a member of the same
    /// view, may.
    struct Relay: Hashable, Sendable {
        /// Tags of who made the message and of whom it is for.
        var origin: UInt64
        var target: UInt64
        /// Ascends with each RELAY that this process makes, whoever it is for.
        var counter: UInt64
        /// Whether the origin does not hear the target: the answers must take this way too.
        var isDeaf: Bool
        /// The message, header included.
        var inner: [UInt8]
        /// The origin's, over ``signedBytes(genesis:)``.
        var signature: [UInt8] = []

        /// What is signed behind label and room: genesis 32, origin, target, counter u64, deaf flag,
        /// inner message.
        func signedBytes(genesis: Digest) -> [UInt8] {
            var writer = ByteWriter(capacity: 64 + inner.count)
            writer.put(genesis, origin, target, counter, isDeaf)
            writer.write(inner)
            return writer.bytes
        }
    }
}

/// Counters of one origin that came: the highest, and which of the 64 up to it (RFC 6479's idea).
struct RelayWindow: Sendable {
    private(set) var highest: UInt64 = 0
    private var seen: UInt64 = 0

    /// Whether `counter` has not come and is not too old to tell.
    func accepts(_ counter: UInt64) -> Bool {
        if counter > highest { return true }
        let age = highest - counter
        return age < 64 && seen & (1 << age) == 0
    }

    /// Notes one that ``accepts(_:)``.
    mutating func note(_ counter: UInt64) {
        if counter > highest {
            let step = counter - highest
            seen = step < 64 ? seen << step | 1 : 1
            highest = counter
        } else {
            seen |= 1 << (highest - counter)
        }
    }
}
