/// Converts between the size of a packet's plaintext and the size of its datagram.
///
/// The header and a tag take 32 bytes, or 48 with the longer tag of AEGIS-256. A datagram of 1,200 bytes
/// has no room for that tag, because control datagrams and fast messages may fill it. So AEGIS-256 seals
/// only packets too large for such a datagram, even a relayed one; path probes have then confirmed the size.
@usableFromInline
package struct PacketOverhead: Hashable, Sendable {
    /// The largest plaintext that has a 16-byte tag.
    @usableFromInline let shortTagLimit: Int

    package init(_ suite: Suite) { shortTagLimit = suite == .aegis256 ? 1280 : .max }

    /// Whether a plaintext of this size is sealed with AEGIS-256.
    @inlinable
    package func hasLongTag(plaintextBytes: Int) -> Bool { plaintextBytes > shortTagLimit }

    /// Whether a datagram of this size is opened with AEGIS-256.
    package func hasLongTag(datagramBytes: Int) -> Bool { datagramBytes - 48 > shortTagLimit }

    /// Returns the size of the datagram that holds this much plaintext.
    @inlinable
    package func datagramBytes(for plaintextBytes: Int) -> Int {
        plaintextBytes + (hasLongTag(plaintextBytes: plaintextBytes) ? 48 : 32)
    }

    /// Returns the most plaintext that fits into a datagram of this size.
    package func capacity(of datagramBytes: Int) -> Int {
        hasLongTag(datagramBytes: datagramBytes)
            ? datagramBytes - 48 : min(datagramBytes - 32, shortTagLimit)
    }
}
