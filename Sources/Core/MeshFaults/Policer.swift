import MeshWire

/// A token bucket without a queue, which drops what exceeds its rate and burst.
package struct Policer: Hashable, Sendable {
    /// The rate at which the bucket fills; key `police`.
    package var bitsPerSecond: Int64
    /// The size of the bucket, headers included; key `burst`.
    package var burstBytes: Int

    /// Creates a policer; the default burst is 64 KiB.
    package init(bitsPerSecond: Int64, burstBytes: Int = 65_536) {
        (self.bitsPerSecond, self.burstBytes) = (bitsPerSecond, burstBytes)
    }
}

/// The tokens of a ``Policer``, which starts with a full bucket.
struct PolicerBucket: Sendable {
    private var spent: Double = 0
    private var updated: Instant = .distantPast

    /// Returns whether a datagram passes, and if so takes its tokens.
    mutating func admits(_ byteCount: Int, under policer: Policer, now: Instant) -> Bool {
        if now > updated {
            let earned: Double = (now - updated).milliseconds * Double(policer.bitsPerSecond) / 8000
            (spent, updated) = (max(spent - earned, 0), now)
        }
        let size: Double = Double(byteCount + RateQueue.overheadBytes)
        guard spent + size <= Double(policer.burstBytes) else { return false }
        spent += size
        return true
    }
}
