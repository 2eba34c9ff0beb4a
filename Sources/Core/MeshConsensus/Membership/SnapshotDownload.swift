import MeshWire

/// Collects the chunks of a snapshot, and verifies the result.
struct SnapshotDownload: Sendable {
    /// The chunks that are requested at once.
    private static let window: Int = 8

    let manifest: Message.Manifest
    private var chunks: [[UInt8]?]

    /// Returns `nil` if the manifest exceeds the limits.
    init?(_ manifest: Message.Manifest) {
        let (total, size): (Int, Int) = (Int(manifest.byteCount), Int(manifest.chunkBytes))
        guard total <= ConsensusLimits.snapshotBytes,
            (1...ConsensusLimits.entriesBytes).contains(size),
            manifest.position.index < Log.indexLimit
        else { return nil }
        (self.manifest, chunks) = (
            manifest, Array(repeating: nil, count: (total + size - 1) / size)
        )
    }

    /// The request for the first missing chunks, or `nil` if all have arrived.
    var request: Message.ChunkRequest? {
        chunks.firstIndex(of: nil).map {
            Message.ChunkRequest(
                position: manifest.position,
                first: UInt32($0),
                count: UInt8(Self.window)
            )
        }
    }

    func lacks(_ chunk: Message.Chunk) -> Bool {
        chunk.position == manifest.position && chunk.index < chunks.count
            && chunks[Int(chunk.index)] == nil && chunk.bytes.count <= manifest.chunkBytes
    }

    /// Adds a chunk, and returns whether it completes a window, whatever the order of arrival.
    mutating func add(_ chunk: Message.Chunk) -> Bool {
        assert(lacks(chunk))
        chunks[Int(chunk.index)] = chunk.bytes
        guard let next = chunks.firstIndex(of: nil) else { return true }
        return next.isMultiple(of: Self.window) && Int(chunk.index) >= next - Self.window
    }

    /// Returns the state, or `nil` if the chunks are not what the manifest describes or pages are missing.
    func restore(pages: inout PageDownload, _ context: Context) -> Replica? {
        let bytes: [UInt8] = chunks.reduce(into: []) { $0 += $1 ?? [] }
        guard context.log.digest(bytes) == manifest.digest,
            let replica = try? Replica(
                restoring: bytes,
                machine: context.log.pristine,
                genesis: manifest.genesis,
                pages: { pages.lookUp($0, context) }
            ), replica.applied == manifest.position, replica.appliedHash == manifest.hash
        else { return nil }
        return replica
    }
}
