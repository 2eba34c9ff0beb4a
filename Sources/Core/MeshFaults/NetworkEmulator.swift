package import MeshWire

/// Applies fault rules to real datagrams, and holds those that are delayed until they are due.
///
/// The rules' counters follow each datagram to its end: it is delivered, still held, or dropped for a
/// named cause. Their delays are measured when a datagram is released.
package struct NetworkEmulator: Sendable {
    /// A packet's explicit congestion notification, which the caller reads from and writes to its header.
    package enum ECN: Sendable { case incapable, capable, marked }

    /// Where a datagram travels.
    package struct Route: Sendable {
        package let direction: FaultDirection
        /// The peer's address, which the rules match.
        package let address: SocketAddress
        /// The address on this side.
        package let local: SocketAddress?
        package let node: NodeID?
        /// Whether the datagram must not be coalesced with others when it is sent.
        package let standsAlone: Bool
        package var ecn: ECN = .incapable

        package init(
            _ direction: FaultDirection,
            address: SocketAddress,
            local: SocketAddress? = nil,
            node: NodeID? = nil,
            standsAlone: Bool = false
        ) {
            (self.direction, self.address, self.local) = (direction, address, local)
            (self.node, self.standsAlone) = (node, standsAlone)
        }
    }

    /// A datagram whose delay is over.
    package typealias Datagram = (route: Route, bytes: [UInt8])

    private struct Held {
        let datagram: Datagram
        let arrival: Instant
        /// The conditions whose counters include the datagram.
        let account: FaultRules.Period
        /// The conditions under which it waits for the bottleneck, and until when.
        var queue: (period: FaultRules.Period?, exit: Instant)

        /// Includes the bookkeeping, so that empty datagrams are bounded too.
        var cost: Int { datagram.bytes.count + 128 }
    }

    /// The most that is held in each direction; further datagrams count as overflowed.
    package static let byteLimit: Int = 64 << 20

    /// After a change, call ``update(now:)`` and read ``deadline`` again.
    package var rules: FaultRules
    /// The number of delayed datagrams.
    package private(set) var heldCount: Int = 0

    private let headerBytes: Int
    private var schedule: Schedule<Held> = Schedule()
    private var heldBytes: [FaultDirection: Int] = [:]
    /// The time from which no datagram waits for a bottleneck.
    private var lastQueueExit: Instant = .distantPast
    private var appliedRevision: Int = 0

    /// The conditions neither count nor corrupt the first `headerBytes` of each datagram.
    package init(_ rules: FaultRules, headerBytes: Int = 0) {
        self.rules = rules
        self.headerBytes = headerBytes
    }

    /// When ``popDue(now:)`` next has work to do.
    package var deadline: Instant? {
        guard let next = schedule.next else { return nil }
        return rules.nextExpiry.map { $0 < lastQueueExit ? min($0, next) : next } ?? next
    }

    /// Returns the copies of a datagram that will arrive, or `nil` if no rule applies to it.
    ///
    /// Unless ``passesAtOnce(_:)`` holds for the result, ``popDue(now:)`` returns these copies.
    package mutating func submit(
        _ bytes: RawSpan,
        on route: Route,
        cutsOnly: Bool = false,
        now: Instant
    ) -> [Delivery]? {
        update(now: now)
        let deliveries: [Delivery]? = rules.judge(
            byteCount: max(bytes.byteCount - headerBytes, 0),
            direction: route.direction,
            address: route.address,
            node: route.node,
            cutsOnly: cutsOnly,
            isECNCapable: route.ecn != .incapable,
            now: now
        )
        guard !Self.passesAtOnce(deliveries), let deliveries, let period = rules.lastPeriod else {
            return deliveries
        }
        var kept: [Delivery] = []
        for delivery in deliveries {
            var copy: [UInt8] = bytes.copied
            delivery.corrupt(&copy, from: headerBytes)
            var route: Route = route
            if delivery.isMarked { route.ecn = .marked }
            let held: Held = Held(
                datagram: (route, copy),
                arrival: now,
                account: period,
                queue: (period, now + delivery.queueing)
            )
            guard heldBytes[route.direction, default: 0] + held.cost <= Self.byteLimit else {
                rules.countOverflow(in: period)
                continue
            }
            heldBytes[route.direction, default: 0] += held.cost
            heldCount += 1
            rules.countHold(in: period)
            plan(held, at: now + delivery.delay)
            kept.append(delivery)
        }
        return kept
    }

    /// Whether the caller of ``submit(_:on:cutsOnly:now:)`` must pass the datagram on itself.
    package static func passesAtOnce(_ deliveries: [Delivery]?) -> Bool {
        deliveries == nil || deliveries == [Delivery(delay: .zero)]
    }

    /// Removes and returns the next datagram that is due.
    package mutating func popDue(now: Instant) -> Datagram? {
        update(now: now)
        guard let held = schedule.pop(until: now)?.action else { return nil }
        heldBytes[held.datagram.route.direction, default: 0] -= held.cost
        heldCount -= 1
        rules.countRelease(in: held.account, after: now - held.arrival)
        return held.datagram
    }

    /// Ends the rules that have expired, and moves queued datagrams to the bottleneck that now applies.
    package mutating func update(now: Instant) {
        rules.expire(now: now)
        guard exchange(&appliedRevision, with: rules.revision) != rules.revision,
            lastQueueExit > now
        else { return }
        var earlier: Schedule<Held> = exchange(&schedule, with: Schedule())
        var queued: [(time: Instant, action: Held)] = []
        lastQueueExit = .distantPast
        while let item = earlier.pop(until: .distantFuture) {
            if item.action.queue.exit > now {
                queued.append(item)
            } else {
                plan(item.action, at: item.time)
            }
        }
        for (time, held) in queued.sorted(by: { $0.action.queue.exit < $1.action.queue.exit }) {
            requeue(held, due: time, now: now)
        }
    }

    private mutating func requeue(_ held: Held, due: Instant, now: Instant) {
        let (route, bytes): Datagram = held.datagram
        let period: FaultRules.Period? = rules.period(for: route)
        guard period != held.queue.period else { return plan(held, at: due) }
        let delivery: Delivery = rules.requeue(
            byteCount: max(bytes.count - headerBytes, 0),
            on: route,
            from: held.queue.period,
            now: now
        )
        var moved: Held = held
        moved.queue = (period, now + delivery.queueing)
        plan(moved, at: now + delivery.delay)
    }

    private mutating func plan(_ held: Held, at time: Instant) {
        lastQueueExit = max(lastQueueExit, held.queue.exit)
        schedule.plan(held, at: time)
    }
}
