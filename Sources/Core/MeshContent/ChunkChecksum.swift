import MeshWire

/// A fast checksum that shows whether a local file has changed; it is no defence against forgery.
package enum ChunkChecksum {
    package static func of(_ bytes: [UInt8]) -> UInt64 {
        var reader: ByteReader = ByteReader(bytes.raw)
        // Independent lanes let the processor overlap the multiplications.
        var lanes: (UInt64, UInt64, UInt64, UInt64) = (1, 2, 3, 4)
        while reader.remaining >= 32, let a: UInt64 = try? reader.read(),
            let b: UInt64 = try? reader.read(), let c: UInt64 = try? reader.read(),
            let d: UInt64 = try? reader.read()
        {
            lanes = (mix(lanes.0, a), mix(lanes.1, b), mix(lanes.2, c), mix(lanes.3, d))
        }
        let sum: UInt64 = [lanes.0, lanes.1, lanes.2, lanes.3].reduce(UInt64(bytes.count), mix)
        return bytes.suffix(reader.remaining).reduce(sum) { mix($0, UInt64($1)) }
    }

    /// One-to-one in each argument, so a change of a single word always changes the checksum.
    @inline(__always)
    private static func mix(_ state: UInt64, _ word: UInt64) -> UInt64 {
        ((state << 29 | state >> 35) ^ word) &* 0x9e37_79b9_7f4a_7c15
    }
}
