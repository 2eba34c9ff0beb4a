package import MeshWire

/// Everything that decides whether a signature is valid.
package struct SignedMessage: Hashable, Sendable {
    fileprivate let label: SignatureLabel
    fileprivate let room: RoomID
    fileprivate let fields: [UInt8]
    fileprivate let signer: NodeID
    fileprivate let signature: [UInt8]

    /// The size of the signed fields and the signature.
    package var byteCount: Int { fields.count + signature.count }

    package init(
        _ label: SignatureLabel,
        room: RoomID,
        fields: [UInt8],
        signer: NodeID,
        signature: [UInt8]
    ) {
        (self.label, self.room, self.fields) = (label, room, fields)
        (self.signer, self.signature) = (signer, signature)
    }
}

/// Checks signatures; the verdict must depend on the message alone.
package protocol SignatureVerifier: Sendable {
    func isValid(_ message: SignedMessage) -> Bool
}

/// Checks each signature with libsodium.
package struct Ed25519Verifier: SignatureVerifier {
    package init() {}

    package func isValid(_ message: SignedMessage) -> Bool {
        Signature(message.signature)?
            .isValid(message.label, room: message.room, message.fields, by: message.signer) ?? false
    }
}
