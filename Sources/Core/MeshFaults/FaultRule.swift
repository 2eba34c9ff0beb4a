package import MeshWire

/// The peers that a rule of a running node applies to.
package enum FaultPeer: Hashable, Sendable {
    case address(SocketAddress)
    /// Any address with this port, for nodes on one machine.
    case port(UInt16)
    /// A node and its programs, whatever their addresses.
    case node(NodeID)
    /// The same, and also what that address sends before it is authenticated.
    case machine(NodeID, SocketAddress)

    func matches(_ address: SocketAddress, _ node: NodeID?) -> Bool {
        switch self {
        case .address(let other): address == other
        case .port(let port): address.port == port
        case .node(let other): node == other
        case .machine(let other, let known): node == other || address == known
        }
    }
}

/// The packets of a node that a rule applies to.
package enum FaultDirection: String, CaseIterable, Codable, Sendable {
    case outgoing = "out"
    case incoming = "in"
    case both

    package func includes(_ other: FaultDirection) -> Bool { self == .both || self == other }
}

/// One impairment of a running node's links.
package struct FaultRule: Sendable {
    /// `nil` selects all peers.
    package var peer: FaultPeer?
    /// `nil` makes the rule a cut, which takes precedence over all conditions.
    package var conditions: LinkConditions?
    package var direction: FaultDirection
    package var expiry: Instant?

    package init(
        _ conditions: LinkConditions?,
        peer: FaultPeer? = nil,
        direction: FaultDirection,
        expiry: Instant? = nil
    ) {
        self.peer = peer
        self.conditions = conditions
        self.direction = direction
        self.expiry = expiry
    }

    package var isCut: Bool { conditions == nil }

    /// Whether this rule hides `older` from every packet, for as long as `older` lasts.
    func supersedes(_ older: FaultRule) -> Bool {
        isCut == older.isCut && (peer == nil || peer == older.peer)
            && direction.includes(older.direction)
            && expiry ?? .distantFuture >= older.expiry ?? .distantFuture
    }
}
