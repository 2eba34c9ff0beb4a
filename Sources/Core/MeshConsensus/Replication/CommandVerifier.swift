import MeshWire

/// Verifies commands, and the signature of a batch only once.
struct CommandVerifier: Sendable {
    private struct Batch: Equatable, Sendable {
        let root: Digest
        let signer: NodeID
        let signature: [UInt8]
    }

    private let verify: @Sendable (Command) -> Bool
    private let digest: @Sendable ([UInt8]) -> Digest
    /// The latest batches with valid signatures; those of several members interleave in the log.
    private var recent: [Batch] = []
    private var nodes: BatchProof.NodeCache = BatchProof.NodeCache()

    init(
        verify: @escaping @Sendable (Command) -> Bool,
        digest: @escaping @Sendable ([UInt8]) -> Digest
    ) {
        self.verify = verify
        self.digest = digest
    }

    mutating func isGenuine(_ command: Command) -> Bool {
        guard let proof = command.proof else { return verify(command) }
        let batch: Batch = Batch(
            root: proof.root(for: command, cache: &nodes, digest: digest),
            signer: command.origin.nodeID,
            signature: command.signature
        )
        if recent.lastIndex(of: batch) != nil { return true }
        guard verify(command) else { return false }
        if recent.count == Limits.members { recent.removeFirst() }
        recent.append(batch)
        return true
    }
}
