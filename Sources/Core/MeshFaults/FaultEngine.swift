package import MeshWire

/// The faults of all links among some endpoints, with partitions; sans-IO.
///
/// The same engine judges datagrams in the simulator and under a live node's socket. `Endpoint`
/// names a node: an index there, an address here. Links are made when first used and named by the
/// endpoints' descriptions, so adding one changes nobody else's draws.
package struct FaultEngine<Endpoint>: Sendable
where Endpoint: Hashable & Comparable & Sendable & CustomStringConvertible {
    package typealias Link = Partition<Endpoint>.Cut

    /// The conditions of every link that has none of its own.
    package private(set) var conditions: LinkConditions
    /// Who cannot hear whom.
    package var partition = Partition<Endpoint>() {
        didSet {
            update { [partition] in
                $0.isCut = !partition.permits(from: $0.link.from, to: $0.link.to)
            }
        }
    }
    package var outages: Outages? {
        didSet { update { $0.periods = nil } }
    }
    /// Endpoints whose outgoing datagrams are all dropped.
    package var mute: Set<Endpoint> = []
    /// Endpoints whose incoming datagrams are all dropped.
    package var deaf: Set<Endpoint> = []

    private struct State {
        let link: Link
        var faults: LinkFaults
        var isCut: Bool
        var periods: Outages.Periods?
        var cloggedUntil: Instant?
    }

    private let seed: UInt64
    private var states: [State] = []
    private var slots: [Link: Int] = [:]

    /// An engine whose links all have `conditions`.
    package init(seed: UInt64, conditions: LinkConditions = LinkConditions()) {
        self.seed = seed
        self.conditions = conditions
    }

    /// Whether no datagram can be touched, so that the caller may use its own bytes at once.
    package var isIdle: Bool {
        conditions.isPerfect && partition.isEmpty && outages == nil && mute.isEmpty && deaf.isEmpty
            && states.allSatisfy { $0.faults.conditions.isPerfect && $0.cloggedUntil == nil }
    }

    /// Submits a datagram and answers when its copies arrive; none if it is cut or lost.
    package mutating func submit(
        byteCount: Int,
        from: Endpoint,
        to: Endpoint,
        now: Instant
    ) -> [Delivery] {
        var deliveries: [Delivery] = []
        submit(byteCount: byteCount, from: from, to: to, now: now, into: &deliveries)
        return deliveries
    }

    /// Submits a datagram without allocating.
    ///
    /// `deliveries` must be empty.
    mutating func submit(
        byteCount: Int,
        from: Endpoint,
        to: Endpoint,
        now: Instant,
        into deliveries: inout [Delivery]
    ) {
        let slot: Int = slot(from, to)
        if states[slot].isCut || mute.contains(from) || deaf.contains(to) { return }
        if let outages {
            if states[slot].periods == nil {
                let stream: DrawStream = DrawStream(
                    seed: seed,
                    from: "\(from)",
                    to: "\(to)",
                    incarnation: 0,
                    name: "outage"
                )
                states[slot].periods = Outages.Periods(stream: stream, end: now)
            }
            if states[slot].periods?.isDown(at: now, outages) == true { return }
        }
        states[slot].faults.submit(byteCount: byteCount, now: now, into: &deliveries)
        guard let end = states[slot].cloggedUntil, end > now else { return }
        for index in deliveries.indices {
            deliveries[index].delay = max(deliveries[index].delay, end - now)
        }
    }

    /// Delays everything sent on one link until `end`.
    package mutating func clog(from: Endpoint, to: Endpoint, until end: Instant) {
        let slot: Int = slot(from, to)
        states[slot].cloggedUntil = max(states[slot].cloggedUntil ?? end, end)
    }

    /// Ends all clogs and restarts the outage periods.
    package mutating func resetTimedFaults() {
        update { ($0.periods, $0.cloggedUntil) = (nil, nil) }
    }

    /// Gives every link these conditions, and forgets those of single links.
    package mutating func setAll(_ conditions: LinkConditions) {
        self.conditions = conditions
        update { $0.faults.conditions = conditions }
    }

    /// Gives one direction conditions of its own, or with `nil` the common ones again.
    package mutating func set(_ conditions: LinkConditions?, from: Endpoint, to: Endpoint) {
        states[slot(from, to)].faults.conditions = conditions ?? self.conditions
    }

    /// Returns the conditions of one direction.
    package func conditions(from: Endpoint, to: Endpoint) -> LinkConditions {
        slots[Link(from: from, to: to)].map { states[$0].faults.conditions } ?? conditions
    }

    /// Heals everything: perfect links, no partition.
    package mutating func clear() {
        setAll(LinkConditions())
        (partition, outages, mute, deaf) = (Partition(), nil, [], [])
        resetTimedFaults()
    }

    /// What every used link did so far, in the order of the links.
    package var counters: [(link: Link, counters: LinkCounters)] {
        states.sorted { $0.link < $1.link }.map { ($0.link, $0.faults.counters) }
    }

    private mutating func update(_ body: (inout State) -> Void) {
        for slot in states.indices { body(&states[slot]) }
    }

    private mutating func slot(_ from: Endpoint, _ to: Endpoint) -> Int {
        let link: Link = Link(from: from, to: to)
        if let slot = slots[link] { return slot }
        let faults: LinkFaults = LinkFaults(
            conditions,
            seed: seed,
            from: from.description,
            to: to.description
        )
        let isCut: Bool = !partition.permits(from: from, to: to)
        slots[link] = states.count
        states.append(State(link: link, faults: faults, isCut: isCut))
        return states.count - 1
    }
}
