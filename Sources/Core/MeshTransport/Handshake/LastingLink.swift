package import MeshCrypto
package import MeshWire

/// What a later process needs in order to keep an invitation's link open.
package struct LastingLink: Sendable {
    package let slot: UInt8
    package let secret: Secret
    package let isSingleUse: Bool
    package var expires: Instant
    package let usesLeft: Int
    /// The guests whose use is counted, and that may not have arrived.
    package var reserved: [NodeID]

    package init(
        slot: UInt8,
        secret: Secret,
        isSingleUse: Bool,
        expires: Instant,
        usesLeft: Int,
        reserved: [NodeID]
    ) {
        self.slot = slot
        self.secret = secret
        self.isSingleUse = isSingleUse
        self.expires = expires
        self.usesLeft = usesLeft
        self.reserved = reserved
    }
}
