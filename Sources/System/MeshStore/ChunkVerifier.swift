import MeshContent
package import MeshWire
import Synchronization

/// Verifies the chunks of a file that other programs may change, and hashes each of them only once.
///
/// It keeps a checksum of each chunk that has been hashed. Modification times would not do: they are
/// coarse on some file systems, and writes through a memory mapping need not change them.
package final class ChunkVerifier: Sendable {
    /// Each checksum is combined with its leaf, so that it vouches for no other content.
    private let checksums: Mutex<[UInt64?]> = Mutex([])

    package init() {}

    /// Records that `bytes` hash to `leaf`.
    package func remember(_ bytes: [UInt8], chunk: Int, leaf: Digest) {
        let checksum: UInt64 = ChunkChecksum.of(bytes) ^ leaf.words.0
        checksums.withLock { checksums in
            checksums += repeatElement(nil, count: max(chunk + 1 - checksums.count, 0))
            checksums[chunk] = checksum
        }
    }

    /// Returns whether bytes from the local disk hash to `leaf`.
    package func verify(_ bytes: [UInt8], chunk: Int, leaf: Digest) -> Bool {
        let known: UInt64? = checksums.withLock { chunk < $0.count ? $0[chunk] : nil }
        if known == ChunkChecksum.of(bytes) ^ leaf.words.0 { return true }
        guard StoredContent.hash(.leaf, bytes) == leaf else { return false }
        remember(bytes, chunk: chunk, leaf: leaf)
        return true
    }
}
