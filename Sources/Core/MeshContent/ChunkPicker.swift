package import MeshWire

/// How a fetch chooses its chunks.
package enum FetchMode: Hashable, Sendable {
    /// All chunks, the rarest first.
    case whole
    /// The same, but only after the driver has said which chunks it has already.
    case resuming
    /// The chunks from a read position on, nearest first; `reader` is this node.
    case streaming(Range<Int>, reader: NodeID)
}

/// Chooses which of the missing chunks to request from a holder.
struct ChunkPicker: Sendable {
    var mode: FetchMode = .whole
    /// The chunks that are neither verified nor requested.
    var missing: ChunkSet = ChunkSet(capacity: 0)
    private var generator: SeededGenerator
    /// The chunk after the one that was taken last.
    private var successor: Int = -1

    var isStreaming: Bool { if case .streaming = mode { true } else { false } }

    init(seed: UInt64) { generator = SeededGenerator(seed: seed) }

    /// Removes a chunk that `server` has from ``missing``, and returns it.
    mutating func take(for server: Server, among servers: [Server]) -> Int? {
        let partial: [Server] = servers.filter { $0.holding == .part }
        let chunk: Int? =
            switch mode {
            // While no chunk is rarer than another, both disks are spared their seeks.
            case .whole where partial.isEmpty && missing.contains(successor): successor
            case .whole: rare(for: server, partial: partial)
            case .resuming: nil
            case .streaming(let chunks, let reader):
                near(chunks, for: server, partial: partial, reader: reader)
            }
        guard let chunk else { return nil }
        missing.remove(chunk)
        successor = chunk + 1
        return chunk
    }

    /// A full holder's uplink goes first to the chunks that no partial holder has.
    private mutating func rare(for server: Server, partial: [Server]) -> Int? {
        var candidates: ChunkSet = missing
        if let held = server.chunks {
            candidates.formIntersection(held)
        } else {
            for case let held? in partial.map(\.chunks) { candidates.subtract(held) }
            if candidates.count == 0 { candidates = missing }
        }
        let sample: [Int] = (0..<4).compactMap { _ in candidates.randomElement(using: &generator) }
        return sample.min { left, right in
            partial.count { $0.has(left) } < partial.count { $0.has(right) }
        }
    }

    /// Readers at one position ask a full holder for different chunks, and get the rest from each other.
    private func near(
        _ chunks: Range<Int>,
        for server: Server,
        partial: [Server],
        reader: NodeID
    ) -> Int? {
        let start: Int = chunks.lowerBound
        let window: [Int] = chunks.filter { missing.contains($0) && server.has($0) }
        guard server.holding == .all else { return window.first }
        let unshared: [Int] = window.filter { chunk in
            !partial.contains { $0.pause == nil && $0.has(chunk) }
        }
        let rank: Int = partial.count { $0.peer < reader }
        return unshared.first { $0 == start || $0 % (partial.count + 1) == rank }
            ?? unshared.first ?? window.first { $0 == start }
    }
}
