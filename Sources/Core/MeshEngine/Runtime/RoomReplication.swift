package import MeshConsensus
import MeshCrypto
import MeshSession
package import MeshWire

// Binds the generic consensus to a room's state and to this project's cryptography.

extension Consensus where Machine == RoomState {
    init(
        of record: RoomRecord,
        process: ProcessID,
        identity: Identity,
        configuration: EngineConfiguration,
        seed: UInt64,
        now: Instant
    ) {
        let room: RoomID = record.secret.room
        var settings: ConsensusConfiguration = ConsensusConfiguration(room: room)
        settings.genesisPolicy = record.genesisPolicy
        settings.paces = CommandType.paces
        settings.verifiesOwnCommands = false
        settings.formerWrite = record.witnessedWrite
        settings.retention = configuration.retention
        configuration.consensus(&settings)
        let verifier: any SignatureVerifier = configuration.verifier
        self.init(
            configuration: settings,
            process: process,
            ability: Member.ability(of: process, isServer: configuration.isServer),
            machine: .empty(configuration.retention),
            digest: { Hash.digest(.entry, $0) },
            verify: { command in
                let root: Digest? = command.proof?.root(for: command) { Hash.digest(.entry, $0) }
                return verifier.isValid(
                    SignedMessage(
                        root == nil ? .operation : .batch,
                        room: room,
                        fields: root?.bytes ?? command.signedBytes,
                        signer: command.origin.nodeID,
                        signature: command.signature
                    )
                )
            },
            signing: Signing(
                sign: { purpose, bytes in identity.sign(purpose.label, room: room, bytes).bytes },
                verify: { purpose, node, bytes, signature in
                    verifier.isValid(
                        SignedMessage(
                            purpose.label,
                            room: room,
                            fields: bytes,
                            signer: node,
                            signature: signature
                        )
                    )
                }
            ),
            seed: seed,
            now: now
        )
    }
}

extension SigningPurpose {
    fileprivate var label: SignatureLabel {
        switch self {
        case .command: .operation
        case .batch: .batch
        case .head: .head
        case .relay: .relay
        }
    }
}

extension RoomState {
    /// The state of a room that was just founded.
    static var empty: RoomState { empty(.standard) }

    static func empty(_ retention: RetentionLimits) -> RoomState {
        RoomState(
            retention: retention,
            digest: { Hash.digest(.participant, $0) },
            pageDigest: { Hash.digest(.snapshot, $0) }
        )
    }
}

extension RecoveredState {
    /// Decodes a room's state; returns `nil` for a store that was never written.
    package init?(
        room stored: StoredState,
        retention: RetentionLimits = .standard
    ) throws(WireError) {
        guard stored != StoredState() else { return nil }
        try self.init(
            stored,
            machine: RoomState.empty(retention),
            digest: { Hash.digest(.entry, $0) }
        )
    }
}
