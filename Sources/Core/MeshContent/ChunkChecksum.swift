import MeshWire

/// A fast checksum that shows whether a local file has changed; it is no defence against forgery.
package enum ChunkChecksum {
    package static func of(_ bytes: [UInt8]) -> UInt64 {
        let span: RawSpan = bytes.raw
        /// The caller keeps `offset` eight bytes or more from the end.
        func word(_ offset: Int) -> UInt64 {
            unsafe span.unsafeLoadUnaligned(fromByteOffset: offset, as: UInt64.self)
        }
        // Independent lanes let the processor overlap the multiplications.
        var (a, b, c, d): (UInt64, UInt64, UInt64, UInt64) = (1, 2, 3, 4)
        var offset: Int = 0
        while offset + 32 <= span.byteCount {
            (a, b) = (mix(a, word(offset)), mix(b, word(offset + 8)))
            (c, d) = (mix(c, word(offset + 16)), mix(d, word(offset + 24)))
            offset += 32
        }
        let lanes: UInt64 = [a, b, c, d].reduce(UInt64(bytes.count), mix)
        return bytes[offset...].reduce(lanes) { mix($0, UInt64($1)) }
    }

    /// One-to-one in each argument, so a change of a single word always changes the checksum.
    @inline(__always)
    private static func mix(_ state: UInt64, _ word: UInt64) -> UInt64 {
        ((state << 29 | state >> 35) ^ word) &* 0x9e37_79b9_7f4a_7c15
    }
}
