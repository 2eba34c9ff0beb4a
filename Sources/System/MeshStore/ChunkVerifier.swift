import MeshContent
package import MeshWire
import Synchronization

/// Verifies the chunks of a file that other programs may change, and hashes each of them only once.
///
/// It keeps a checksum of each chunk that has been hashed. Modification times would not do: they are
/// coarse on some file systems, and writes through a memory mapping need not change them.
package final class ChunkVerifier: Sendable {
    private static let pageSize: Int = 1024

    /// Pages of checksums, in which zero stands for none; a single array would be copied as it grows.
    ///
    /// Each checksum is combined with its leaf, so that it vouches for no other content.
    private let pages: Mutex<[Int: [UInt64]]> = Mutex([:])

    package init() {}

    /// Records that `bytes` hash to `leaf`.
    package func remember(_ bytes: [UInt8], chunk: Int, leaf: Digest) {
        let checksum: UInt64 = ChunkChecksum.of(bytes) ^ leaf.words.0
        let (page, index): (Int, Int) = chunk.quotientAndRemainder(dividingBy: Self.pageSize)
        pages.withLock { pages in
            // Most files are small, so a page grows only as far as it is used.
            let missing: Int = index + 1 - (pages[page]?.count ?? 0)
            pages[page, default: []] += repeatElement(0, count: max(missing, 0))
            pages[page]?[index] = checksum
        }
    }

    /// Returns whether bytes from the local disk hash to `leaf`.
    package func verify(_ bytes: [UInt8], chunk: Int, leaf: Digest) -> Bool {
        let (page, index): (Int, Int) = chunk.quotientAndRemainder(dividingBy: Self.pageSize)
        let known: UInt64 = pages.withLock { $0[page]?.dropFirst(index).first } ?? 0
        if known != 0, known == ChunkChecksum.of(bytes) ^ leaf.words.0 { return true }
        guard StoredContent.hash(.leaf, bytes) == leaf else { return false }
        remember(bytes, chunk: chunk, leaf: leaf)
        return true
    }
}
