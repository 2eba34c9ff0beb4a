import MeshWire

/// A part of a connection's output.
struct OutputPiece: Sendable {
    /// The memory that it takes while it waits.
    let byteCount: Int
    let isEncoded: Bool
    let encode: @Sendable () -> [UInt8]

    init(_ bytes: [UInt8]) {
        byteCount = bytes.count
        isEncoded = true
        encode = { bytes }
    }

    init(byteCount: Int, encode: @escaping @Sendable () -> [UInt8]) {
        self.byteCount = byteCount
        isEncoded = false
        self.encode = encode
    }
}

/// The output that waits for one client, in order and within a limit.
struct OutputQueue {
    /// The pieces for one write.
    struct Batch: Sendable {
        fileprivate var pieces: [OutputPiece] = []

        /// Whether encoding takes longer than handing the work to another thread.
        var isSlow: Bool { pieces.reduce(0) { $0 + ($1.isEncoded ? 0 : $1.byteCount) } > 4096 }

        func encode() -> [UInt8] {
            pieces.dropFirst().reduce(into: pieces[0].encode()) { $0 += $1.encode() }
        }
    }

    /// The limit for lists and payloads, of which a client may have asked for several large ones at once.
    private static let bulkLimit: Int = 64 << 20
    private static let lineLimit: Int = 4 << 20
    /// A piece of this size is written by itself, rather than copied behind others.
    static let largePieceBytes: Int = 64 << 10
    private static let batchBytes: Int = 128 << 10

    private var entries: Queue<(piece: OutputPiece, isBulk: Bool)> = Queue()
    private var bulkBytes: Int = 0

    var isEmpty: Bool { entries.isEmpty }

    var startsWithSlowPiece: Bool {
        entries.first.map { Batch(pieces: [$0.piece]).isSlow } ?? false
    }

    /// Whether the client has fallen so far behind that it loses its connection.
    var hasOverflowed: Bool {
        bulkBytes > Self.bulkLimit || entries.byteCount - bulkBytes > Self.lineLimit
    }

    mutating func append(_ piece: OutputPiece, isBulk: Bool) {
        guard !hasOverflowed else { return }
        entries.append((piece, isBulk), byteCount: piece.byteCount)
        if isBulk { bulkBytes += piece.byteCount }
    }

    /// Removes the next pieces; after an overflow there are none, because some are missing.
    mutating func popBatch() -> Batch? {
        guard !isEmpty, !hasOverflowed else { return nil }
        var batch: Batch = Batch()
        let goal: Int = entries.byteCount - Self.batchBytes
        while entries.byteCount > goal, let (piece, isBulk) = entries.first {
            let isLarge: Bool = piece.isEncoded && piece.byteCount >= Self.largePieceBytes
            if isLarge, !batch.pieces.isEmpty { break }
            entries.popFirst()
            batch.pieces.append(piece)
            if isBulk { bulkBytes -= piece.byteCount }
            if isLarge { break }
        }
        assert(bulkBytes >= 0)
        return batch
    }
}
