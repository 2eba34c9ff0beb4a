package import MeshContent
package import MeshWire

/// Where the chunks of one content are kept; any thread but the node's may use it.
package protocol ChunkStorage: Sendable {
    var shape: ContentShape { get }
    /// Whether other programs may change the bytes, so that a chunk must be verified before it is served.
    var isMutable: Bool { get }
    /// Returns `nil` for a chunk that is not stored.
    func read(chunk: Int) throws(FileError) -> [UInt8]?
    /// Returns the chunk that was evicted to make room, if any.
    func store(_ bytes: [UInt8], chunk: Int) throws(FileError) -> Int?
}

extension ChunkStorage {
    /// Hashes all chunks, and calls `progress` with the number of bytes so far.
    ///
    /// An `audience` becomes part of the identifier, and limits who is served the content.
    @concurrent
    package func hash(
        audience: [NodeID] = [],
        progress: @Sendable (UInt64) -> Void
    ) async throws(ContentSourceError) -> (id: ContentID, tree: ContentTree) {
        var leaves: [Digest] = []
        for chunk in 0..<shape.chunks {
            guard !Task.isCancelled else { throw .cancelled }
            let bytes: [UInt8]?
            do { bytes = try read(chunk: chunk) } catch { throw .system(error) }
            guard let bytes, bytes.count == shape.byteCount(ofChunk: chunk) else {
                throw .changedWhileReading
            }
            leaves.append(StoredContent.hash(.leaf, bytes))
            guard chunk % 256 == 0 else { continue }
            progress(UInt64(chunk * ContentLimits.chunkBytes))
            await Task.yield()
        }
        let tree: ContentTree? = ContentTree(
            shape: shape,
            leaves: leaves,
            audience: audience,
            hash: StoredContent.hash
        )
        guard let tree else { preconditionFailure("there is a leaf for each chunk") }
        return (ContentID(words: StoredContent.hash(.root, tree.record).words), tree)
    }

    /// The stored chunks that match the tree.
    @concurrent
    package func verifiedChunks(of tree: ContentTree) async -> [Int] {
        var chunks: [Int] = []
        for chunk in 0..<shape.chunks {
            guard let bytes = try? read(chunk: chunk), !bytes.isEmpty else { continue }
            if StoredContent.hash(.leaf, bytes) == tree.leaf(chunk) { chunks.append(chunk) }
            if chunk % 256 == 0 { await Task.yield() }
        }
        return chunks
    }
}
