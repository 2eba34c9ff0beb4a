package import MeshWire

/// Shows that a command belongs to a batch whose origin signed only the root of its Merkle tree.
///
/// Each command carries its own proof, because retries, snapshots and merges separate it from the
/// rest of its batch. As in RFC 6962, a leaf is H(0 ‖ signed bytes) and a node H(1 ‖ left ‖ right).
package struct BatchProof: Hashable, Sendable {
    /// The last node that was hashed at each depth; the next command of a batch shares most of them.
    struct NodeCache: Sendable {
        private var nodes: [(left: Digest, right: Digest, hash: Digest)?] = Array(
            repeating: nil,
            count: BatchProof.depthLimit
        )

        fileprivate mutating func node(
            _ left: Digest,
            _ right: Digest,
            depth: Int,
            digest: ([UInt8]) -> Digest
        ) -> Digest {
            if let last = nodes[depth], last.left == left, last.right == right { return last.hash }
            let hash: Digest = BatchProof.node(left, right, digest: digest)
            nodes[depth] = (left, right, hash)
            return hash
        }
    }

    private static let depthLimit: Int = 6
    /// The most commands of a batch.
    static let batchLimit: Int = 1 << depthLimit

    /// The other child of each node on the way from the leaf to the root.
    private var siblings: [Digest] = []
    /// Bit `n` is set if sibling `n` is a left child.
    private var sides: UInt8 = 0

    var isFirst: Bool { sides == 0 }
    var byteCount: Int { 2 + 32 * siblings.count }

    /// Returns the root of a batch's tree, and the proof of each command.
    static func tree(
        of commands: [Command],
        digest: ([UInt8]) -> Digest
    ) -> (root: Digest, proofs: [BatchProof]) {
        assert((2...batchLimit).contains(commands.count))
        var proofs: [BatchProof] = Array(repeating: BatchProof(), count: commands.count)
        func subtree(_ range: Range<Int>) -> Digest {
            guard range.count > 1 else { return leaf(commands[range.lowerBound], digest: digest) }
            let middle: Int = range.lowerBound + range.count / 2
            let left: Digest = subtree(range.lowerBound..<middle)
            let right: Digest = subtree(middle..<range.upperBound)
            for index in range {
                if index >= middle { proofs[index].sides |= 1 << proofs[index].siblings.count }
                proofs[index].siblings.append(index < middle ? right : left)
            }
            return node(left, right, digest: digest)
        }
        let root: Digest = subtree(commands.indices)
        return (root, proofs)
    }

    /// Returns the root that the origin must have signed if the command is genuine.
    package func root(for command: Command, digest: ([UInt8]) -> Digest) -> Digest {
        var cache: NodeCache = NodeCache()
        return root(for: command, cache: &cache, digest: digest)
    }

    func root(for command: Command, cache: inout NodeCache, digest: ([UInt8]) -> Digest) -> Digest {
        var hash: Digest = Self.leaf(command, digest: digest)
        for (index, sibling) in siblings.enumerated() {
            let isLeft: Bool = sides >> index & 1 == 1
            hash = cache.node(
                isLeft ? sibling : hash,
                isLeft ? hash : sibling,
                depth: siblings.count - 1 - index,
                digest: digest
            )
        }
        return hash
    }

    private static func leaf(_ command: Command, digest: ([UInt8]) -> Digest) -> Digest {
        var bytes: [UInt8] = command.signedBytes
        bytes.insert(0, at: 0)
        return digest(bytes)
    }

    private static func node(_ left: Digest, _ right: Digest, digest: ([UInt8]) -> Digest) -> Digest
    {
        var writer: ByteWriter = ByteWriter(capacity: 65)
        writer.write(UInt8(1))
        writer.write(left)
        writer.write(right)
        return digest(writer.bytes)
    }
}

extension BatchProof: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(sides, siblings) }

    init(reading reader: inout ByteReader) throws(WireError) {
        sides = try reader.take()
        siblings = try reader.take(atMost: Self.depthLimit)
        guard !siblings.isEmpty, sides >> siblings.count == 0 else {
            throw .invalid(at: reader.offset)
        }
    }
}
