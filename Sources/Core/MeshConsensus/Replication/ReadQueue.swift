import MeshWire

/// A leader's linearizable reads, each of which waits until a quorum answers a later heartbeat.
struct ReadQueue: Sendable {
    struct Read: Sendable {
        /// The reader, or `nil` for the leader itself.
        let process: ProcessID?
        let nonce: UInt64
        /// The position that the leader had applied when the read arrived.
        let at: Position
        let heartbeat: UInt32
    }

    private var reads: [Read] = []

    var isEmpty: Bool { reads.isEmpty }

    /// Returns `false` for a repeated read, or if the queue is full.
    mutating func add(_ read: Read) -> Bool {
        guard reads.count < ConsensusLimits.waiters,
            !reads.contains(where: { $0.process == read.process && $0.nonce == read.nonce })
        else { return false }
        reads.append(read)
        return true
    }

    /// Removes and returns the reads whose heartbeat a quorum has answered.
    mutating func take(where isConfirmed: (UInt32) -> Bool) -> [Read] {
        let confirmed: [Read] = reads.filter { isConfirmed($0.heartbeat) }
        if !confirmed.isEmpty { reads.removeAll { isConfirmed($0.heartbeat) } }
        return confirmed
    }
}
