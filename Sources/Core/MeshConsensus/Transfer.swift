import MeshWire

/// Identifies the payload of a message, so that a retry is recognized although its header differs.
package struct Transfer: Hashable, Sendable {
    private enum Payload: Hashable {
        case append(after: UInt64, count: Int)
        case entries(after: Digest, count: Int)
        case command(Origin, sequence: UInt64)
        case branch(nonce: UInt64)
        case other(hash: UInt64)
    }

    private let epoch: Epoch
    private let payload: Payload

    /// Whether the response waits for a commit, and so comes well after the delivery.
    package var awaitsCommit: Bool { if case .command = payload { true } else { false } }

    /// Whether it is the large branch of a merge, which is sent only once.
    var isBranch: Bool { if case .branch = payload { true } else { false } }

    /// Returns `nil` for a small message that carries no commands, log entries or pages.
    init?(_ message: Message, encoded bytes: [UInt8], epoch: Epoch) {
        self.epoch = epoch
        switch message {
        case .append(let batch):
            payload = .append(after: batch.previous, count: batch.entries.count)
        case .entries(let batch):
            payload = .entries(after: batch.previousHash, count: batch.entries.count)
        case .propose(_, let command):
            payload = .command(command.origin, sequence: command.sequence)
        case .page: payload = .other(hash: SipHash.hash(bytes))
        case _ where bytes.count <= Limits.controlBytes: return nil
        case .branch(let branch), .draft(let branch): payload = .branch(nonce: branch.nonce)
        default: payload = .other(hash: SipHash.hash(bytes))
        }
    }
}
