internal import MeshWire

/// The buckets of sources: a table of fixed size.
///
/// A source is an IPv4 address, an IPv6 /64, or on loopback an address and a port: processes of one
/// machine are no crowd. Sources whose keyed hashes fall on one slot share its bucket, so that no
/// number of sources makes the table grow (`10-security.md` §9).
struct SourceBuckets: Sendable {
    private var slots: [TokenBucket]
    private let key: (UInt64, UInt64)

    /// Full buckets; `key` keeps a stranger from choosing the slot of another.
    init(key: (UInt64, UInt64), rate: RateLimit, slots: Int = 1024) {
        self.key = key
        self.slots = Array(repeating: TokenBucket(rate), count: slots)
    }

    /// Whether `source` may cost one more handshake now.
    mutating func take(_ source: SocketAddress, salt: UInt64 = 0, now: Instant) -> Bool {
        let slot = Int(hash(source, salt: salt) % UInt64(slots.count))
        return slots[slot].take(now: now)
    }

    /// The keyed hash of the part of the address that names a source.
    private func hash(_ source: SocketAddress, salt: UInt64) -> UInt64 {
        let isWide = !source.isIPv4 && !source.isLoopback && source.high >> 48 != 0xfe80
        let port: UInt64 = source.isLoopback ? UInt64(source.port) : 0
        return SipHash.hash(
            words: [source.high, isWide ? 0 : source.low, port],
            key: (key.0, key.1 ^ salt)
        )
    }
}
