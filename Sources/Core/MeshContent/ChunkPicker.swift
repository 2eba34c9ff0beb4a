package import MeshWire

/// How a fetch chooses its chunks.
package enum FetchMode: Hashable, Sendable {
    /// All chunks, the rarest first.
    case whole
    /// The same, but only after the driver has said which chunks it has already.
    case resuming
    /// The chunks just after a read position, nearest first; `reader` is this node.
    case streaming(from: Int, reader: NodeID)
}

/// Chooses which of the missing chunks to request from a holder.
struct ChunkPicker: Sendable {
    /// How many chunks a stream fetches beyond its read position, 8 MiB.
    private static let readAhead: Int = 128

    var mode: FetchMode = .whole
    /// The chunks that are neither verified nor requested.
    var missing: ChunkSet = ChunkSet(capacity: 0)
    private var generator: SeededGenerator

    init(seed: UInt64) { generator = SeededGenerator(seed: seed) }

    /// Removes a chunk that `server` has from ``missing``, and returns it.
    mutating func take(for server: Server, among servers: [Server]) -> Int? {
        let partial: [Server] = servers.filter { $0.holding == .part }
        let chunk: Int? =
            switch mode {
            case .whole: rare(for: server, partial: partial)
            case .resuming: nil
            case .streaming(let start, let reader):
                near(start, for: server, partial: partial, reader: reader)
            }
        if let chunk { missing.remove(chunk) }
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
    private func near(_ start: Int, for server: Server, partial: [Server], reader: NodeID) -> Int? {
        let window: [Int] = (start..<start + Self.readAhead).filter {
            missing.contains($0) && server.has($0)
        }
        guard server.holding == .all else { return window.first }
        let unshared: [Int] = window.filter { chunk in
            !partial.contains { $0.pause == nil && $0.has(chunk) }
        }
        let rank: Int = partial.count { $0.peer < reader }
        return unshared.first { $0 == start || $0 % (partial.count + 1) == rank }
            ?? unshared.first ?? window.first { $0 == start }
    }
}
