package import MeshWire

/// A link `huddle:?v=1&s=…&u=1&f=…&a=…` with 256 bits of secret (`10-security.md` §7).
package struct InviteLink: Sendable {
    /// LS, 32 bytes.
    package let secret: Secret
    /// Whether the link admits one node only; `nil` if it does not say.
    package let isSingleUse: Bool?
    /// The inviter; absent in room files.
    package let inviter: NodeID?
    /// Where the inviter may be: the most promising first.
    package let addresses: [SocketAddress]

    /// Addresses of a link at most, in each of the fields `a` and `b`.
    package static let addressMaximum = 4
    /// Characters of a link at most.
    package static let characterMaximum = 1024

    /// A link; of `addresses` those without a scope are kept, up to the limits.
    package init(secret: Secret, isSingleUse: Bool?, inviter: NodeID?, addresses: [SocketAddress]) {
        precondition(secret.count == 32, "a link secret has 32 bytes")
        self.secret = secret
        self.isSingleUse = isSingleUse
        self.inviter = inviter
        let usable: [SocketAddress] = addresses.filter { $0.scope == 0 }
        self.addresses =
            usable.filter(\.isNear).prefix(Self.addressMaximum)
            + Array(usable.filter { !$0.isNear }.prefix(Self.addressMaximum))
    }

    /// The link that `text` spells, or nil if it is no link.
    ///
    /// Fields stand in any order; unknown ones are ignored. A known field twice (but `a` and `b`), a version
    /// other than 1, spare bits that are not zero, a far address in `a` or a fifth one: no link.
    package init?(_ text: some StringProtocol) {
        let prefix = "huddle:?"
        guard text.utf8.count <= Self.characterMaximum, text.hasPrefix(prefix) else { return nil }
        var version: Substring?
        var secret: Secret?
        var isSingleUse: Bool?
        var inviter: NodeID?
        var addresses: [SocketAddress] = []
        let rest = Substring(text).dropFirst(prefix.count)
        for field in rest.split(separator: "&", omittingEmptySubsequences: false) {
            let parts = field.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard parts.count == 2 else { return nil }
            let value = parts[1]
            switch parts[0] {
            case "v":
                guard version == nil, value == "1" else { return nil }
                version = value
            case "s":
                guard secret == nil, var bytes = Sodium.bytes(base64URL: value, count: 32)
                else { return nil }
                secret = Secret(bytes.raw)
                Sodium.wipe(&bytes)
            case "u":
                guard isSingleUse == nil, value == "0" || value == "1" else { return nil }
                isSingleUse = value == "1"
            case "f":
                guard inviter == nil, let bytes = Sodium.bytes(base64URL: value, count: 32)
                else { return nil }
                inviter = NodeID(bytes)
            case "a", "b":
                // Versions that accept only near addresses ignore `b`.
                guard let address = SocketAddress(value), address.isNear == (parts[0] == "a"),
                    address.scope == 0, address.isUnicast,
                    addresses.count(where: { $0.isNear == address.isNear }) < Self.addressMaximum
                else { return nil }
                addresses.append(address)
            default:
                break
            }
        }
        guard version != nil, let secret else { return nil }
        self.secret = secret
        self.isSingleUse = isSingleUse
        self.inviter = inviter
        self.addresses = addresses
    }

    /// The link as text; a secret.
    package var text: String {
        var text = "huddle:?v=1&s=\(Sodium.base64URL(secret.bytes.copied))"
        if let isSingleUse { text += "&u=\(isSingleUse ? 1 : 0)" }
        if let inviter { text += "&f=\(Sodium.base64URL(inviter.bytes))" }
        for address in addresses { text += "&\(address.isNear ? "a" : "b")=\(address)" }
        return text
    }
}

extension InviteLink: CustomReflectable {
    /// Shows nothing.
    package var customMirror: Mirror { Mirror(self, children: []) }
}
