package import MeshContent
package import MeshWire

/// Where the chunks of one content are kept; any thread but the node's may use it.
package protocol ChunkStorage: Sendable {
    var shape: ContentShape { get }
    /// Whether other programs may change the bytes, so that a chunk must be verified before it is served.
    var isMutable: Bool { get }
    /// Remembers the chunks that have been hashed, if they may have to be verified again.
    var verifier: ChunkVerifier? { get }
    /// Returns `nil` for a chunk that is not stored.
    func read(chunk: Int) throws(FileError) -> [UInt8]?
    /// Returns the chunk that was evicted to make room, if any.
    func store(_ bytes: [UInt8], chunk: Int) throws(FileError) -> Int?
}

extension ChunkStorage {
    package var verifier: ChunkVerifier? { nil }

    /// Hashes all chunks on two threads, and calls `progress` with the number of bytes so far.
    ///
    /// An `audience` becomes part of the identifier, and limits who is served the content.
    @concurrent
    package func hash(
        audience: [NodeID] = [],
        progress: @Sendable (UInt64) -> Void
    ) async throws(ContentSourceError) -> (id: ContentID, tree: ContentTree) {
        var leaves: [Digest] = []
        for (first, second) in halvedRuns {
            guard !Task.isCancelled else { throw .cancelled }
            progress(UInt64(first.lowerBound * ContentLimits.chunkBytes))
            async let later: Result<[Digest], ContentSourceError> = hash(second)
            leaves += try hash(first).get()
            leaves += try await later.get()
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

    private func hash(_ chunks: Range<Int>) -> Result<[Digest], ContentSourceError> {
        var leaves: [Digest] = []
        for chunk in chunks {
            let bytes: [UInt8]?
            do { bytes = try read(chunk: chunk) } catch { return .failure(.system(error)) }
            guard let bytes, bytes.count == shape.byteCount(ofChunk: chunk) else {
                return .failure(.changedWhileReading)
            }
            let leaf: Digest = StoredContent.hash(.leaf, bytes)
            verifier?.remember(bytes, chunk: chunk, leaf: leaf)
            leaves.append(leaf)
        }
        return .success(leaves)
    }

    /// Returns a chunk if it is stored and hashes to `leaf`.
    package func read(chunk: Int, expecting leaf: Digest) -> [UInt8]? {
        guard let bytes = try? read(chunk: chunk), !bytes.isEmpty else { return nil }
        let isIntact: Bool =
            verifier?.verify(bytes, chunk: chunk, leaf: leaf)
            ?? (StoredContent.hash(.leaf, bytes) == leaf)
        return isIntact ? bytes : nil
    }

    /// The stored chunks that match the tree.
    @concurrent
    package func verifiedChunks(of tree: ContentTree) async -> [Int] {
        @Sendable func verify(_ chunks: Range<Int>) -> [Int] {
            chunks.filter { chunk in
                tree.leaf(chunk).flatMap { read(chunk: chunk, expecting: $0) } != nil
            }
        }
        var chunks: [Int] = []
        for (first, second) in halvedRuns {
            async let later: [Int] = verify(second)
            chunks += verify(first)
            chunks += await later
        }
        return chunks
    }

    /// All chunks in runs of 8 MiB, each divided between two threads; other tasks get a turn between runs.
    private var halvedRuns: [(first: Range<Int>, second: Range<Int>)] {
        stride(from: 0, to: shape.chunks, by: 128).map { start in
            let end: Int = min(start + 128, shape.chunks)
            return (start..<(start + end) / 2, (start + end) / 2..<end)
        }
    }
}
