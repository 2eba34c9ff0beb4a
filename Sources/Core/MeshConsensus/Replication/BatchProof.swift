package import MeshWire

/// Shows that a command belongs to a batch whose origin signed only the root of its Merkle tree.
///
/// Each command carries its own proof, because retries, snapshots and merges separate it from the
/// rest of its batch. As in RFC 6962, a leaf is H(0 ‖ signed bytes) and a node H(1 ‖ left ‖ right).
package struct BatchProof: Hashable, Sendable {
    private static let depthLimit: Int = 6
    /// The most commands of a batch.
    static let batchLimit: Int = 1 << depthLimit

    /// The other child of each node on the way from the leaf to the root.
    private var siblings: [Digest] = []
    /// Bit `n` is set if sibling `n` is a left child.
    private var sides: UInt8 = 0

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
        var hash: Digest = Self.leaf(command, digest: digest)
        for (depth, sibling) in siblings.enumerated() {
            hash =
                sides >> depth & 1 == 1
                ? Self.node(sibling, hash, digest: digest)
                : Self.node(hash, sibling, digest: digest)
        }
        return hash
    }

    private static func leaf(_ command: Command, digest: ([UInt8]) -> Digest) -> Digest {
        digest([0] + command.signedBytes)
    }

    private static func node(_ left: Digest, _ right: Digest, digest: ([UInt8]) -> Digest) -> Digest
    {
        var writer: ByteWriter = ByteWriter(capacity: 65)
        writer.put(UInt8(1), left, right)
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
