package import MeshWire

/// The fault rules of a running node; cuts apply first, and otherwise the newest rule that matches.
package struct FaultRules: Sendable {
    /// A rule in force, with the state of each link that it has impaired.
    package struct Entry: Sendable {
        package let id: Int
        package fileprivate(set) var rule: FaultRule
        /// What the rule has done on all its links, under each of its conditions in turn.
        package fileprivate(set) var periods: [LinkCounters] = [LinkCounters()]
        fileprivate var links: [Link: LinkFaults] = [:]

        /// What the rule has done in all.
        package var counters: LinkCounters { periods.reduce(into: LinkCounters()) { $0.add($1) } }

        fileprivate var current: Period { Period(rule: id, index: periods.count - 1) }
    }

    /// The time during which one rule had one set of conditions.
    struct Period: Equatable {
        fileprivate let rule: Int
        fileprivate let index: Int
    }

    /// A rule for all peers has one link in each direction, as a queueing discipline has.
    ///
    /// Senders that are not authenticated share one too, so that they cannot make the table grow.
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
    /// The conditions that applied to the last datagram that matched a rule.
    private(set) var lastPeriod: Period?
    /// Grows whenever a rule begins, changes or ends.
    private(set) var revision: Int = 0
    /// When the next rule ends.
    private(set) var nextExpiry: Instant?
    private let seed: UInt64
    private var lastID: Int = 0

    package init(seed: UInt64) { self.seed = seed }

    /// Adds a rule, and removes those that it makes ineffective.
    package mutating func add(_ rule: FaultRule) {
        remove { rule.supersedes($0.rule) }
        let hasNoEffect: Bool =
            rule.peer == nil && rule.conditions?.isPerfect == true
            && entries.allSatisfy(\.rule.isCut)
        guard !hasNoEffect else { return }
        (lastID, revision) = (lastID + 1, revision + 1)
        entries.append(Entry(id: lastID, rule: rule))
        nextExpiry = earliest(nextExpiry, rule.expiry)
    }

    /// Changes the conditions of a rule, and begins its next period.
    package mutating func setConditions(_ conditions: LinkConditions, ofRule id: Int) {
        guard let index = entries.firstIndex(where: { $0.id == id }) else { return }
        entries[index].rule.conditions = conditions
        entries[index].periods.append(LinkCounters())
        revision += 1
        // order: each link changes alike
        for link in entries[index].links.keys {
            entries[index].links[link]?.conditions = conditions
            entries[index].links[link]?.clearQueue()
        }
    }

    package mutating func remove(where isSelected: (Entry) -> Bool) {
        let count: Int = entries.count
        entries.removeAll(where: isSelected)
        revision += count - entries.count
        nextExpiry = entries.compactMap(\.rule.expiry).min()
    }

    package mutating func expire(now: Instant) {
        guard let nextExpiry, nextExpiry <= now else { return }
        remove { $0.rule.expiry ?? .distantFuture <= now }
    }

    /// Returns when the copies of a datagram arrive, or `nil` if no rule applies to it.
    ///
    /// The counters take each copy as delivered without delay, until a ``NetworkEmulator`` holds it.
    package mutating func judge(
        byteCount: Int,
        direction: FaultDirection,
        address: SocketAddress,
        node: NodeID?,
        cutsOnly: Bool = false,
        isECNCapable: Bool = false,
        now: Instant
    ) -> [Delivery]? {
        expire(now: now)
        let route: NetworkEmulator.Route = .init(direction, address: address, node: node)
        guard
            let index = newest(for: route, isCut: true)
                ?? (cutsOnly ? nil : newest(for: route, isCut: false))
        else { return nil }
        let link: Link = openLink(for: route, in: index)
        let deliveries: [Delivery]? = entries[index].links[link]?.submit(
            byteCount: byteCount,
            isECNCapable: isECNCapable,
            now: now
        )
        if deliveries?.isEmpty == true {
            lastDrop = entries[index].links[link]?.lastDrop ?? lastDrop
        }
        var done: LinkCounters = entries[index].links[link]?.takeCounters() ?? LinkCounters()
        done.delay = .zero
        let period: Period = entries[index].current
        entries[index].periods[period.index].add(done)
        lastPeriod = period
        return deliveries
    }

    /// Returns the conditions that apply on a route now, apart from cuts.
    func period(for route: NetworkEmulator.Route) -> Period? {
        newest(for: route, isCut: false).map { entries[$0].current }
    }

    /// Moves a datagram from the queue of `earlier` conditions to that of the present ones, if any.
    mutating func requeue(
        byteCount: Int,
        on route: NetworkEmulator.Route,
        from earlier: Period?,
        now: Instant
    ) -> Delivery {
        if let index = entries.firstIndex(where: { $0.current == earlier }) {
            let link: Link = openLink(for: route, in: index)
            entries[index].links[link]?.clearQueue()
        }
        let atOnce: Delivery = Delivery(delay: .zero)
        guard let index = newest(for: route, isCut: false) else { return atOnce }
        let link: Link = openLink(for: route, in: index)
        return entries[index].links[link]?.requeue(byteCount: byteCount, now: now) ?? atOnce
    }

    mutating func countHold(in period: Period) {
        count(in: period) { ($0.delivered, $0.held) = ($0.delivered - 1, $0.held + 1) }
    }

    mutating func countOverflow(in period: Period) {
        count(in: period) { ($0.delivered, $0.overflowed) = ($0.delivered - 1, $0.overflowed + 1) }
        lastDrop = .overflowed
    }

    mutating func countRelease(in period: Period, after delay: Duration) {
        count(in: period) {
            ($0.held, $0.delivered) = ($0.held - 1, $0.delivered + 1)
            $0.delay += delay
        }
    }

    private mutating func count(in period: Period, _ change: (inout LinkCounters) -> Void) {
        guard let index = entries.indices.last(where: { entries[$0].id == period.rule }) else {
            return
        }
        change(&entries[index].periods[period.index])
    }

    private func newest(for route: NetworkEmulator.Route, isCut: Bool) -> Int? {
        // An entry is large, so this avoids the copy that a closure over the elements would get.
        entries.indices.last {
            entries[$0].rule.isCut == isCut && entries[$0].rule.direction.includes(route.direction)
                && entries[$0].rule.peer?.matches(route.address, route.node) != false
        }
    }

    /// Returns the key of a route's link in an entry, after creating that link if necessary.
    private mutating func openLink(for route: NetworkEmulator.Route, in index: Int) -> Link {
        let peer: NodeID? = entries[index].rule.peer == nil ? nil : route.node
        var link: Link = Link(node: peer, direction: route.direction)
        if entries[index].links[link] == nil, entries[index].links.count >= Self.linkLimit {
            link.node = nil
        }
        if entries[index].links[link] == nil {
            var down: LinkConditions = LinkConditions()
            down.isDown = true
            entries[index].links[link] = LinkFaults(
                entries[index].rule.conditions ?? down,
                seed: seed,
                from: "\(route.direction.rawValue) \(entries[index].id)",
                to: link.node?.description ?? ""
            )
        }
        return link
    }
}
