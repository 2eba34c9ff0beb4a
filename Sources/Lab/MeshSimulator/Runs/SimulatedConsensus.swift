import MeshConsensus
import MeshWire

// Sets up consensus as the engine does, with registers as its state and a cheap stand-in for signatures.

extension Consensus where Machine == RegisterMachine {
    init(
        simulating process: ProcessID,
        configuration: ConsensusConfiguration,
        ability: UInt8,
        machine: RegisterMachine,
        seed: UInt64,
        now: Instant
    ) {
        self.init(
            configuration: configuration,
            process: process,
            ability: ability,
            machine: machine,
            digest: ConsensusProcess.digest,
            verify: { command in
                let root: Digest? = command.proof?.root(
                    for: command,
                    digest: ConsensusProcess.digest
                )
                let signed: [UInt8] = root?.bytes ?? command.signedBytes
                return command.signature == signature(of: signed, by: command.origin.nodeID)
            },
            signing: Signing(
                sign: { signature(of: $1, by: process.nodeID) },
                verify: { $3 == signature(of: $2, by: $1) }
            ),
            seed: seed,
            now: now
        )
    }
}

/// A digest of who signs what; nobody in a run forges one.
private func signature(of bytes: [UInt8], by node: NodeID) -> [UInt8] {
    var writer: ByteWriter = ByteWriter(capacity: Command.signatureBytes)
    let hash: Digest = ConsensusProcess.digest(bytes)
    for word in [node.words.3, hash.words.0, hash.words.1, hash.words.2] {
        writer.write(word)
        writer.write(~word)
    }
    return writer.bytes
}

extension RecoveredState {
    /// Decodes a disk with registers; returns `nil` for one that was never written.
    init?(registers stored: StoredState, planted: PlantedBug?) throws(Violation) {
        guard stored != StoredState() else { return nil }
        do {
            let machine: RegisterMachine = RegisterMachine(planted: planted)
            try self.init(stored, machine: machine, digest: ConsensusProcess.digest)
        } catch {
            throw Violation(SimulatedDisk.invariant, "\(error)")
        }
    }
}
