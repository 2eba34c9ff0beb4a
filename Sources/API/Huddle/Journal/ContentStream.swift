import MeshContent
package import MeshStore
import MeshWire

/// An attachment that is fetched as it is read.
package struct ContentStream: Sendable {
    package let attachment: JournalAttachment
    /// A cache, or the source if this node serves the same bytes.
    let storage: any ChunkStorage
    /// The number of chunks that are fetched from the read position on.
    let readAhead: Int
    let node: Node

    /// Returns the bytes from `offset` to the end of their chunk, or `nil` if they have not arrived.
    ///
    /// Either way, the chunks from there on are fetched next.
    package func read(at offset: UInt64) throws(FileError) -> ArraySlice<UInt8>? {
        let (chunk, start) = Int(offset).quotientAndRemainder(dividingBy: ContentLimits.chunkBytes)
        let bytes: [UInt8]? = try storage.read(chunk: chunk)
        if bytes == nil || chunk % 8 == 0 {
            Task(executorPreference: node.loop) {
                await node.read {
                    $0.contents.advanceStream(
                        of: attachment.content,
                        in: storage,
                        to: chunk..<chunk + readAhead
                    )
                }
            }
        }
        guard let bytes, start < bytes.count else { return nil }
        return bytes[start...]
    }

    /// Call this once; the last stream of a cache stops the fetch and frees it.
    package func close() async {
        await node.read { $0.contents.closeStream(of: attachment.content, in: storage) }
    }
}
