import MeshContent
import MeshCrypto
import MeshEngine
import MeshWire

/// Does the engine's disk work for attachments in memory.
struct MemoryContentStore {
    private var chunks: [ContentID: [Int: [UInt8]]] = [:]

    /// Stores content that is derived from `number`, and returns its name and hash tree.
    mutating func create(_ number: UInt64, size: Int) -> (ContentID, ContentTree)? {
        guard let shape = ContentShape(size: UInt64(size)) else { return nil }
        let parts: [[UInt8]] = (0..<shape.chunks).map {
            [UInt8](
                repeating: UInt8(truncatingIfNeeded: number &+ UInt64($0)),
                count: shape.byteCount(ofChunk: $0)
            )
        }
        guard let (content, tree) = Self.tree(of: parts) else { return nil }
        chunks[content] = Dictionary(uniqueKeysWithValues: zip(0..., parts))
        return (content, tree)
    }

    /// Whether the stored chunks hash to `content`.
    func holds(_ content: ContentID) -> Bool {
        Self.tree(of: chunks[content]?.sorted { $0.key < $1.key }.map(\.value) ?? [])?.0 == content
    }

    /// Returns the completion of the work that an event asks for.
    mutating func perform(_ event: AttachmentEvent) -> AttachmentCommand? {
        switch event {
        case .verify(let part):
            guard Self.hash(part.hash, part.bytes) == part.expected else {
                return .verified(part, .wrong)
            }
            if case .chunk(let index) = part.part {
                chunks[part.content, default: [:]][index] = part.bytes
            }
            return .verified(part, .genuine)
        case .read(let content, let index, let peer):
            return .read(content, chunk: index, for: peer, bytes: chunks[content]?[index])
        case .discard(let content): chunks[content] = nil
        case .allocate, .holdersChanged, .progress, .finished: break
        }
        return nil
    }

    private static func tree(of parts: [[UInt8]]) -> (ContentID, ContentTree)? {
        guard let shape = ContentShape(size: UInt64(parts.reduce(0) { $0 + $1.count })),
            let tree = ContentTree(shape: shape, leaves: parts.map { hash(.leaf, $0) }, hash: hash),
            let content = ContentID(hash(.root, tree.record).bytes)
        else { return nil }
        return (content, tree)
    }

    private static func hash(_ kind: ContentHash, _ bytes: [UInt8]) -> Digest {
        Hash.personal(kind.personal, bytes.raw)
    }
}
