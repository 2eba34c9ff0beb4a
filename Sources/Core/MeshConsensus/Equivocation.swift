package import MeshWire

/// A leader's signed word of how far its view's log reaches and what it is (`10-security.md` §12).
///
/// Whoever signs two for one epoch and index with different hashes shows two histories.
package struct SignedHead: Hashable, Sendable {
    /// The view that the signer leads.
    package var epoch: Epoch
    /// The last committed entry.
    package var index: UInt64
    /// The chain's hash there.
    package var hash: Digest
    /// The leader's, over ``signedBytes``.
    package var signature: [UInt8] = []

    /// What is signed, behind label and room: epoch 16, index u64, hash 32.
    package var signedBytes: [UInt8] {
        var writer = ByteWriter(capacity: 56)
        writer.put(epoch, index, hash)
        return writer.bytes
    }
}

/// What a process signs; each has a label of its own.
package enum SigningPurpose: Sendable {
    /// A single ``Command``.
    case command
    /// The root of a batch of commands; see ``BatchProof``.
    case batch
    /// A ``SignedHead``.
    case head
    /// A message that goes through a helper.
    case relay
}

/// How a process signs, and verifies heads and relayed messages; the keys stay outside.
package struct Signing: Sendable {
    /// This process's signature over the bytes, 64 bytes.
    package var sign: @Sendable (SigningPurpose, [UInt8]) -> [UInt8]
    /// Whether the node signed the bytes for the purpose.
    package var verify:
        @Sendable (SigningPurpose, NodeID, _ bytes: [UInt8], _ signature: [UInt8]) -> Bool

    /// Made of both.
    package init(
        sign: @escaping @Sendable (SigningPurpose, [UInt8]) -> [UInt8],
        verify:
            @escaping @Sendable (SigningPurpose, NodeID, _ bytes: [UInt8], _ signature: [UInt8]) ->
            Bool
    ) {
        self.sign = sign
        self.verify = verify
    }
}
