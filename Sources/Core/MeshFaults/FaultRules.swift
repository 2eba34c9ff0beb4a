package import MeshWire

/// The peers that a rule of a running node applies to.
package enum FaultPeer: Hashable, Sendable {
    case address(SocketAddress)
    /// Any address with this port, for nodes on one machine.
    case port(UInt16)
    /// A node, whatever its address.
    case node(NodeID)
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

    fileprivate func matches(_ address: SocketAddress, _ node: NodeID?) -> Bool {
        switch peer {
        case nil: true
        case .address(let other): address == other
        case .port(let port): address.port == port
        case .node(let other): node == other
        }
    }

    /// Whether this rule hides `older` from every packet, for as long as `older` lasts.
    fileprivate func supersedes(_ older: FaultRule) -> Bool {
        isCut == older.isCut && (peer == nil || peer == older.peer)
            && direction.includes(older.direction)
            && expiry ?? .distantFuture >= older.expiry ?? .distantFuture
    }
}

/// The fault rules of a running node; cuts apply first, and otherwise the newest rule that matches.
package struct FaultRules: Sendable {
    /// A rule in force, with the state of each link that it has impaired.
    package struct Entry: Sendable {
        package let id: Int
        package fileprivate(set) var rule: FaultRule
        fileprivate var links: [Link: LinkFaults] = [:]

        /// What the rule has done on all its links.
        package var counters: LinkCounters {
            // order: a sum does not depend on it
            links.values.reduce(into: LinkCounters()) { $0.add($1.counters) }
        }
    }

    /// Senders that are not authenticated share one link, so that they cannot make the table grow.
    fileprivate struct Link: Hashable {
        var node: NodeID?
        let direction: FaultDirection
    }

    package static let limit: Int = 1024
    private static let linkLimit: Int = 4 * Limits.members

    /// The rules, oldest first.
    package private(set) var entries: [Entry] = []
    /// Why the last datagram that had no delivery was dropped.
    package private(set) var lastDrop: DropCause = .blocked
    private let seed: UInt64
    private var lastID: Int = 0

    package init(seed: UInt64) { self.seed = seed }

    /// Adds a rule, and removes those that it makes ineffective.
    package mutating func add(_ rule: FaultRule) {
        entries.removeAll { rule.supersedes($0.rule) }
        let hasNoEffect: Bool =
            rule.peer == nil && rule.conditions?.isPerfect == true
            && entries.allSatisfy(\.rule.isCut)
        guard !hasNoEffect else { return }
        lastID += 1
        entries.append(Entry(id: lastID, rule: rule))
    }

    /// Changes the conditions of a rule, which keeps its queues and its counts.
    package mutating func setConditions(_ conditions: LinkConditions, ofRule id: Int) {
        guard let index = entries.firstIndex(where: { $0.id == id }) else { return }
        entries[index].rule.conditions = conditions
        // order: each link changes alike
        for link in entries[index].links.keys {
            entries[index].links[link]?.conditions = conditions
        }
    }

    package mutating func remove(where isSelected: (Entry) -> Bool) {
        entries.removeAll(where: isSelected)
    }

    package mutating func expire(now: Instant) {
        entries.removeAll { $0.rule.expiry ?? .distantFuture <= now }
    }

    /// Returns when the copies of a datagram arrive, or `nil` if no rule applies to it.
    package mutating func judge(
        byteCount: Int,
        direction: FaultDirection,
        address: SocketAddress,
        node: NodeID?,
        cutsOnly: Bool = false,
        now: Instant
    ) -> [Delivery]? {
        expire(now: now)
        func newest(isCut: Bool) -> Int? {
            entries.lastIndex {
                $0.rule.isCut == isCut && $0.rule.direction.includes(direction)
                    && $0.rule.matches(address, node)
            }
        }
        guard let index = newest(isCut: true) ?? (cutsOnly ? nil : newest(isCut: false)) else {
            return nil
        }
        var link: Link = Link(node: node, direction: direction)
        if entries[index].links[link] == nil, entries[index].links.count >= Self.linkLimit {
            link.node = nil
        }
        if entries[index].links[link] == nil {
            var down: LinkConditions = LinkConditions()
            down.isDown = true
            entries[index].links[link] = LinkFaults(
                entries[index].rule.conditions ?? down,
                seed: seed,
                from: "\(direction.rawValue) \(entries[index].id)",
                to: link.node?.description ?? ""
            )
        }
        let deliveries: [Delivery]? = entries[index].links[link]?.submit(
            byteCount: byteCount,
            now: now
        )
        if deliveries?.isEmpty == true {
            lastDrop = entries[index].links[link]?.lastDrop ?? lastDrop
        }
        return deliveries
    }
}
