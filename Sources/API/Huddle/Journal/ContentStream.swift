import MeshContent
import MeshEngine
package import MeshStore
import MeshWire

/// An attachment that is fetched as it is read.
package struct ContentStream: Sendable {
    package let attachment: Attachment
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
            Task(executorPreference: node.loop) { await fetch(from: chunk, on: node) }
        }
        guard let bytes, start < bytes.count else { return nil }
        return bytes[start...]
    }

    /// Call this once; the last stream of a cache stops the fetch and frees it.
    package func close() async { await close(on: node) }

    private func close(on node: isolated Node) {
        if isCurrent(on: node) { node.contents.releaseCache(of: attachment.content, on: node) }
    }

    private func isCurrent(on node: isolated Node) -> Bool {
        guard let cache = storage as? StreamCache else { return false }
        return node.contents.external[attachment.content] as? StreamCache === cache
    }

    private func fetch(from chunk: Int, on node: isolated Node) {
        guard isCurrent(on: node) else { return }
        let mode: FetchMode = .streaming(chunk..<chunk + readAhead, reader: node.id)
        node.handle(.attachment(.fetch(attachment.content, mode)))
    }
}
